import type { CallOptions, ConsensusClient, KvEntry, KvOperation, LeaseTenure, StateView } from '../client.ts'
import { CLAIM_PREFIX, LEASE_PREFIX, textToKey } from '../state/keys.ts'
import type { LeaseSession } from './lease-session.ts'

/** An operator's wish that a holder gives its lease back. */
interface LeaseOrder {
  /** The holding that shall end. */
  readonly fencingToken: number
  /** Name of the next holder; null = any other node. */
  readonly to: string | null
}

/** An order that nobody has followed is forgotten after this time. */
export const ORDER_TTL_MS = 4000
/** How many holders of each lease are remembered. */
export const HISTORY_MAX = 32
/** Flags of a free lease whose value says why it was given back. */
const HAS_REASON = 1n

// Backups leave the claims out, and these keys also mean something only in their own log.
const ORDERS = `${CLAIM_PREFIX}order/`
const HISTORY = `${CLAIM_PREFIX}history/`

/** The writes by which a lease of `LeaseKeeper` changes hands, and the record that they leave. All throw ConsensusError. */
export class LeaseMoves {
  readonly #node: string
  readonly #client: ConsensusClient
  readonly #session: LeaseSession

  constructor(
    options: { readonly node: string },
    collaborators: { readonly client: ConsensusClient; readonly session: LeaseSession },
  ) {
    this.#node = options.node
    this.#client = collaborators.client
    this.#session = collaborators.session
  }

  /** Takes a lease if it is free, with an entry in its history. `at`: Unix milliseconds. The state says whether that worked. */
  async take(name: string, at: number, signal: AbortSignal): Promise<void> {
    const { view } = await this.#client.read('stale')
    const key = textToKey(LEASE_PREFIX + name)
    const before = view.kvGet(key)
    const session = this.#session.id
    if (session === null || typeof before?.session === 'string') return
    const slot = textToKey(`${HISTORY}${name}/${(before?.lockIndex ?? 0) % HISTORY_MAX}`)
    const tenure = { holder: this.#node, since: new Date(at).toISOString(), reason: whyFree(before) }
    const operations = [
      before === undefined
        ? ({ verb: 'check-not-exists', key } as const)
        : ({ verb: 'check-index', key, index: before.modifyIndex } as const),
      { verb: 'lock', key, value: bytesOf(this.#node), flags: 0n, session } as const,
      // One log entry writes both keys, so the index of this one is the fencing token.
      { verb: 'set', key: slot, value: bytesOf(JSON.stringify(tenure)), flags: 0n } as const,
      { verb: 'delete', key: textToKey(ORDERS + name) } as const,
    ]
    await this.#client.propose({ type: 'kv.txn', operations }, this.#session.callOptions(signal))
  }

  /** Frees a lease if it still has this fencing token. `reason` goes into the history. */
  async giveBack(name: string, fencingToken: number, reason: string, signal: AbortSignal): Promise<void> {
    const session = this.#session.id
    if (session === null) return
    const operations = [
      { verb: 'check-index', key: textToKey(LEASE_PREFIX + name), index: fencingToken } as const,
      unlockLease(name, session, reason),
    ]
    await this.#client.propose({ type: 'kv.txn', operations }, this.#session.callOptions(signal))
  }

  async placeOrder(name: string, order: LeaseOrder, options: CallOptions): Promise<void> {
    const write = { key: textToKey(ORDERS + name), value: bytesOf(JSON.stringify(order)), flags: 0n }
    await this.#client.propose({ type: 'kv.set', ...write, ttlMs: ORDER_TTL_MS }, options)
  }

  /** Calls `listener` after each change of the orders. Returns a function that stops it. */
  watchOrders(listener: () => void): () => void {
    return this.#client.watch({ kind: 'prefix', prefix: ORDERS }, listener)
  }
}

/** The operation that frees a lease if this session holds it. `reason` goes into the history. */
export function unlockLease(name: string, session: string, reason: string): KvOperation {
  const key = textToKey(LEASE_PREFIX + name)
  return { verb: 'unlock', key, value: bytesOf(reason), flags: HAS_REASON, session }
}

/** The open order about a lease; null if there is none. */
export function orderOf(view: StateView, name: string): LeaseOrder | null {
  const { fencingToken, to } = fieldsOf(view.kvGet(textToKey(ORDERS + name)))
  return typeof fencingToken === 'number' ? { fencingToken, to: typeof to === 'string' ? to : null } : null
}

/** The latest holders of a lease, oldest first. */
export function historyOf(view: StateView, lease: string): LeaseTenure[] {
  return view
    .kvList(textToKey(`${HISTORY}${lease}/`))
    .flatMap((entry) => {
      const { holder, since, reason } = fieldsOf(entry)
      if (typeof holder !== 'string' || typeof since !== 'string' || typeof reason !== 'string') return []
      return [{ lease, holder, fencingToken: entry.modifyIndex, since, reason }]
    })
    .sort((a, b) => a.fencingToken - b.fencingToken)
}

function whyFree(lease: KvEntry | undefined): string {
  if (lease === undefined) return 'first holder'
  const text = new TextDecoder().decode(lease.value)
  if (lease.flags === HAS_REASON) return text
  // The end of a session leaves the name of the holder in the key. An older agent empties it when it gives a lease back.
  return text === '' ? 'given back' : `the session of ${text} ended`
}

function bytesOf(text: string): Uint8Array {
  return new TextEncoder().encode(text)
}

function fieldsOf(entry: KvEntry | undefined): Readonly<Record<string, unknown>> {
  if (entry === undefined) return {}
  try {
    return Object(JSON.parse(new TextDecoder().decode(entry.value)))
  } catch {
    // An older agent lets users write these keys.
    return {}
  }
}
