import { hash } from 'node:crypto'
import type { Logger } from 'pino'
import type { Clock } from '../../runtime/clock.ts'
import type { ConsensusClient, KvEntry, KvOperation, StateView } from '../client.ts'
import { ADDRESS_PREFIX, LEASE_PREFIX, textToKey } from '../state/keys.ts'
import { unlockLease } from './lease-moves.ts'
import { LeaseSession } from './lease-session.ts'

/** The flags of a lock whose holder has the address. Agents before 0.7.0 neither set nor read them. */
const IN_USE = 1n

interface AddressLockOptions {
  readonly node: string
  readonly address: string
  /** Name of the lease whose holder should have the address. */
  readonly lease: string
  /** The lock of a silent node is free after this time. */
  readonly ttlMs: number
  readonly renewMs: number
  /** See `RenewOptions`. Set it for one address of the cluster. */
  readonly hurriesElection: boolean
  /** A random secret of this run of the agent. Whoever learns it may free the lock, so reveal it only after the run and the address have ended. */
  readonly releaseTicket: string
}

/**
 * The lock on a floating address. A lease says which node should have the address; this lock says which node may still have it.
 * A lease moves sooner than the kernel takes an address away. This lock has a session of its own that the API
 * refuses to destroy. So it ends in two ways only: its host has removed the address, or the time has passed that the holder counts on.
 */
export class AddressLock {
  readonly #options: AddressLockOptions
  readonly #client: ConsensusClient
  readonly #session: LeaseSession
  readonly #key: string
  readonly #leaseKey: string
  /** The key of the lock, as of the last look at the state. */
  #entry: KvEntry | undefined
  #isMarking = false

  constructor(
    options: AddressLockOptions,
    collaborators: { client: ConsensusClient; clock: Clock; log: Logger },
  ) {
    const { node, address, lease, ttlMs, renewMs, hurriesElection } = options
    this.#options = options
    this.#client = collaborators.client
    this.#key = textToKey(ADDRESS_PREFIX + address)
    this.#leaseKey = textToKey(LEASE_PREFIX + lease)
    // The session is named like its key: that is how the API knows it, even before it has the lock.
    this.#session = new LeaseSession(
      {
        node,
        name: this.#key,
        ttlMs,
        renewMs,
        safetyMs: 0,
        behavior: 'release',
        lockDelayMs: 0,
        urgency: { relayed: true, hurriesElection },
        endsEarly: true,
      },
      collaborators,
    )
  }

  get #lockedBy(): string | null {
    return this.#entry?.session ?? null
  }

  /** Milliseconds in which no other node can get the lock; 0 if this node does not have it. No margin is taken off. */
  get heldForMs(): number {
    return this.#lockedBy === this.#session.id ? this.#session.validForMs : 0
  }

  /** Milliseconds until `keep` is due. */
  get renewInMs(): number {
    return this.#session.renewInMs
  }

  /** The node that had the address when the lock expired, as of the last `look`. Null if the lock is held, or has ended otherwise. */
  get expiredHolder(): string | null {
    if (this.#lockedBy !== null || this.#entry?.flags !== IN_USE) return null
    return new TextDecoder().decode(this.#entry.value).replace(/ \w+$/, '')
  }

  /** Who holds the lease, and how the lock stands, in this node's state. */
  async look(): Promise<{ leaseHolder: string | null; lock: 'own' | 'other' | 'released' | 'free' }> {
    const { view } = await this.#client.read('stale')
    const entry = view.kvGet(this.#key)
    const leaseHolder = holderOf(view, this.#leaseKey)
    this.#entry = entry
    if (this.#lockedBy === null) return { leaseHolder, lock: entry?.value.length === 0 ? 'released' : 'free' }
    return { leaseHolder, lock: this.#lockedBy === this.#session.id ? 'own' : 'other' }
  }

  /** Creates the session, or renews it if that is due. @throws ConsensusError */
  async keep(signal: AbortSignal): Promise<void> {
    await this.#session.keep(signal)
  }

  /** Renews the lock now, for only `forMs`. @throws ConsensusError */
  renewFor(forMs: number, timeoutMs: number): Promise<void> {
    return this.#session.renewFor(forMs, timeoutMs)
  }

  /** Has the next `keep` renew the lock. */
  makeDue(): void {
    this.#session.makeDue()
  }

  /** The address is surely gone in `leftMs`, so the lock may end then, unless it is renewed. `heldForMs` follows at once. */
  endIn(leftMs: number): void {
    this.#session.endIn(leftMs)
  }

  /** Takes the lock if it is free; `look` says whether that worked. @throws ConsensusError */
  async acquire(signal: AbortSignal): Promise<void> {
    const session = this.#session.id
    if (session === null) return
    const { node, releaseTicket } = this.#options
    const value = new TextEncoder().encode(`${node} ${hash('sha256', releaseTicket)}`)
    const write = { key: this.#key, value, flags: 0n, session }
    await this.#client.propose({ type: 'kv.acquire', ...write }, this.#session.callOptions(signal))
  }

  /** Records in the background that this node has the address, and so no stranger has. Call it regularly: it writes only once. */
  markInUse(): void {
    const session = this.#session.id
    if (session === null || this.#entry?.session !== session) return
    if (this.#entry.flags === IN_USE || this.#isMarking) return
    this.#isMarking = true
    const operations: KvOperation[] = [
      { verb: 'check-session', key: this.#key, session },
      { verb: 'lock', key: this.#key, value: this.#entry.value, flags: IN_USE, session },
    ]
    const done = (): void => {
      this.#isMarking = false
    }
    this.#client.propose({ type: 'kv.txn', operations }, { timeoutMs: this.#options.ttlMs }).then(done, done)
  }

  /** Frees the lock at once. The address must be gone. `wasInUse`: no stranger had it. Never rejects. */
  async release(wasInUse: boolean): Promise<void> {
    const session = this.#session.id
    if (session !== null && wasInUse) {
      const write = { key: this.#key, value: new Uint8Array(), flags: 0n, session }
      // If this fails, the end of the session frees the lock.
      await this.#client.propose({ type: 'kv.release', ...write }, { timeoutMs: 1000 }).catch(() => {})
    }
    await this.#session.end()
  }

  /** Whether this is the `releaseTicket` of the holder, as of the last `look`. */
  isReleasedBy(ticket: string): boolean {
    return matches(this.#entry, ticket)
  }

  /** Frees the lock and the lease of the agent that had this `releaseTicket`. Any other ticket frees nothing. @throws ConsensusError */
  async releaseFor(ticket: string): Promise<void> {
    const { view } = await this.#client.read('stale')
    const entry = view.kvGet(this.#key)
    const ofLock = view.session(entry?.session ?? '')
    if (ofLock === undefined || !matches(entry, ticket)) return
    const operations: KvOperation[] = [
      { verb: 'unlock', key: this.#key, value: new Uint8Array(), flags: 0n, session: ofLock.id },
    ]
    const ofLease = view.session(view.kvGet(this.#leaseKey)?.session ?? '')
    // A session that is younger than that of the lock may belong to the next run of the agent, which still acts on the lease.
    if (ofLease?.node === ofLock.node && ofLease.createIndex < ofLock.createIndex)
      operations.push(unlockLease(this.#options.lease, ofLease.id, `the agent of ${ofLock.node} crashed`))
    await this.#client.propose({ type: 'kv.txn', operations }, { timeoutMs: this.#options.ttlMs })
  }

  /** Stops renewing: the lock is free when its time is over. */
  abandon(): void {
    this.#session.forget()
  }

  /** Calls `listener` after each change of the lock or the lease. Returns a function that stops it. */
  watch(listener: () => void): () => void {
    const stops = [this.#key, this.#leaseKey].map((key) => this.#client.watch({ kind: 'key', key }, listener))
    return () => {
      for (const stop of stops) stop()
    }
  }
}

/** The value of a lock is the name of its holder and the digest of the holder's ticket. Before 0.3.0 it was the name alone. */
function matches(lock: KvEntry | undefined, ticket: string): boolean {
  return new TextDecoder().decode(lock?.value).endsWith(` ${hash('sha256', ticket)}`)
}

function holderOf(view: StateView, key: string): string | null {
  return view.session(view.kvGet(key)?.session ?? '')?.node ?? null
}
