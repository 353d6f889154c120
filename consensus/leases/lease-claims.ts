import { isDeepStrictEqual } from 'node:util'
import type { Logger } from 'pino'
import type { Clock } from '../../runtime/clock.ts'
import { Loop } from '../../runtime/loop.ts'
import { CORDONS, type ConsensusClient, type LeaseInfo, type StateView } from '../client.ts'
import { CLAIM_PREFIX, keyToText, textToKey } from '../state/keys.ts'
import { LeaseAbsence } from './lease-absence.ts'
import { LeaseLocks } from './lease-locks.ts'
import { LeaseSession } from './lease-session.ts'
import { claimSessionName } from './session-names.ts'

/** A lease that nodes claim, as this node's state has it. */
interface ClaimedLease extends Omit<LeaseInfo, 'session'> {
  /** Ids of the nodes that claim it, sorted. The holder is one of them as long as it claims it. */
  readonly claimants: readonly string[]
}

/** Settings of the claims of one node. */
export interface LeaseClaimsOptions {
  /** Name of this node. */
  readonly node: string
  readonly nodeId: string
  /** These leases are the keys below `constellation/lease/` with this prefix, such as `run-once/`. */
  readonly prefix: string
  /** The session of a silent holder ends after this time. Default 10,000. */
  readonly ttlMs?: number
  /** The holder stops acting this long before its session can end. Default: a fifth of the TTL. */
  readonly safetyMs?: number
  /** Renews this often, also through other nodes if the leader does not answer. Default: three times in a TTL, and only directly. */
  readonly renewMs?: number
  /** After the end of that session, its leases are granted to nobody for this long. */
  readonly lockDelayMs: number
  /**
   * A part of the session's name that must change with its times. A run adopts the session of that name, and assumes that it has the
   * times above. From a session with another suffix it takes the leases over as from an absence.
   */
  readonly sessionSuffix?: string
  /** How old a claim must be before its node takes the lease, so that nodes that start together see each other. */
  readonly settleMs: number
  /**
   * How many of these nodes (ids) are preferred over this one. This node leaves a free lease to each of them for a
   * moment.
   */
  readonly rank: (claimants: readonly string[]) => number
  /** Whether this node may take a lease that these nodes (ids) claim. */
  readonly mayHold: (claimants: readonly string[]) => boolean
  /**
   * These leases are about to return from an absence, which may free them sooner. Whatever relies on the absence must count on
   * `validForMs` at most before this resolves.
   */
  readonly beforeReturn?: (names: readonly string[]) => Promise<void>
}

/** Leases that stay with this node while its agent is away. */
export interface Absence {
  readonly names: readonly string[]
  /** As `LeaseClaims.validForMs`. */
  validForMs(): number
}

const CLAIM_TTL_MS = 10_000
const RETRY_MS = 500
/** The time between two attempts to take a lease. Within these bounds, the next one comes at the end of the lock delay. */
const AGAIN_MS = { min: 50, max: 1_000 }
/** How often a node checks who may hold what: others may have come and gone. */
const LOOK_MS = 1_000
/** Pause between rounds while nothing is claimed, and how long the session is then kept. */
const IDLE_MS = 60_000
const GIVE_BACK_MS_MAX = 2_000
const ABSENCE_MS_MAX = 4_000
/** Head start that each preferred node gets for a free lease, and the maximum for all of them together. */
const HEAD_START_MS = 300
const HEAD_START_MS_MAX = 2_000

/**
 * Leases for work that takes time to stop. A node claims the leases it could use. A claim is a key locked with the
 * session of its node, so every node knows who else could take the lease. A holder keeps its lease until it gives it
 * back. When the session of a holder ends, its leases become free only after a delay, in which the holder must end its
 * work.
 */
export class LeaseClaims {
  readonly #options: LeaseClaimsOptions
  readonly #client: ConsensusClient
  readonly #clock: Clock
  readonly #log: Logger
  readonly #session: LeaseSession
  readonly #locks: LeaseLocks
  readonly #absence: LeaseAbsence
  readonly #listeners = new Set<() => void>()
  /** When this node first saw each of its claims committed. */
  readonly #claimedAt = new Map<string, number>()
  readonly #freeSince = new Map<string, number>()
  readonly #notBefore = new Map<string, number>()
  /** Leases that are being given back, with their fencing tokens, until the state shows it. */
  readonly #releasing = new Map<string, number>()
  #wanted: ReadonlySet<string> = new Set()
  #leases = new Map<string, Omit<ClaimedLease, 'heldBySelf'>>()
  #held = new Set<string>()
  #known = false
  #usedAt = 0
  #expiry: NodeJS.Timeout | undefined
  readonly #loop: Loop

  constructor(
    options: LeaseClaimsOptions,
    collaborators: { client: ConsensusClient; clock: Clock; log: Logger },
  ) {
    const { node, nodeId, prefix, ttlMs = CLAIM_TTL_MS, renewMs } = options
    this.#options = options
    this.#client = collaborators.client
    this.#clock = collaborators.clock
    this.#log = collaborators.log
    // The name holds the node's id, so that only this node finds the session that it left behind in a crash.
    const name = claimSessionName(prefix, nodeId, options.sessionSuffix)
    const behavior = 'delete'
    this.#session = new LeaseSession({ ...options, name, ttlMs, behavior, adopt: true }, collaborators)
    if (renewMs !== undefined) this.#session.renewUrgently(renewMs)
    this.#locks = new LeaseLocks({ node, prefix }, { client: this.#client, session: this.#session })
    this.#absence = new LeaseAbsence(options, { ...collaborators, locks: this.#locks })
    this.#loop = new Loop(
      { retryMs: RETRY_MS },
      {
        watch: (notice) => [
          this.#locks.watch(notice),
          this.#client.watch({ kind: 'prefix', prefix: textToKey(CLAIM_PREFIX + prefix) }, notice),
          this.#client.watch({ kind: 'sessions' }, notice),
          this.#client.watch(CORDONS, notice),
        ],
        step: (signal) => this.#step(signal),
        failed: (error) =>
          this.#log.debug({ err: error }, 'the leases could not be looked after; trying again'),
      },
    )
  }

  async start(): Promise<void> {
    this.#loop.start()
  }

  /**
   * Stops claiming and renewing. Leases still held are free only when the session has ended and the delay after it is
   * over, so release first what can be released.
   */
  async stop(): Promise<void> {
    if (!this.#loop.isRunning) return
    await this.#loop.stop()
    // Only now: the last round may have set it.
    clearTimeout(this.#expiry)
    // The work of an earlier run may rely on a session that was adopted and not yet looked at.
    const isReliedOn = this.#held.size > 0 || !this.#known
    this.#held = new Set()
    this.#known = false
    if (isReliedOn) return this.#session.forget()
    try {
      // Ending the session alone would make the others wait for the delay.
      await this.#giveBack(AbortSignal.timeout(GIVE_BACK_MS_MAX))
    } catch (error) {
      this.#log.warn({ err: error }, 'the leases could not be given back; they end with their session')
    }
    await this.#session.end()
  }

  /**
   * Stops, and keeps the leases of this node for `ttlMs`, in which its next run can go on with them. Null if that was not committed:
   * they then last as after `stop`. Never rejects.
   */
  async leave(ttlMs: number): Promise<Absence | null> {
    await this.#loop.stop()
    clearTimeout(this.#expiry)
    const [names, from] = [[...this.#held], this.#session.id ?? '']
    const signal = AbortSignal.timeout(ABSENCE_MS_MAX)
    try {
      const session = await this.#absence.begin(names.map(encodeURIComponent), from, ttlMs, signal)
      await this.#giveBack(signal).catch(() => {})
      return session && { names, validForMs: () => session.validForMs }
    } catch (error) {
      this.#log.warn({ err: error }, 'the absence of this agent could not be announced')
      return null
    } finally {
      this.#held = new Set()
      this.#known = false
      this.#session.forget()
    }
  }

  /** Milliseconds for which this node may act on its leases, even if no renewal succeeds. */
  get validForMs(): number {
    return this.#session.validForMs
  }

  /** The id of the session that holds this node's leases; null while there is none. */
  get session(): string | null {
    return this.#session.id
  }

  /** True once this node has a session and has then read who holds what. */
  get known(): boolean {
    return this.#known
  }

  /** Sets which leases this node could use. It keeps those it holds until they are released. */
  claim(names: ReadonlySet<string>): void {
    if (isDeepStrictEqual(names, this.#wanted)) return
    this.#wanted = new Set(names)
    this.#loop.wake()
  }

  /** Call it when `mayHold` may have changed, so that a free lease is taken before the next regular look. */
  reconsider(): void {
    this.#loop.wake()
  }

  /** Every lease that is held or claimed, sorted by name, as this node's state has it. */
  list(): readonly ClaimedLease[] {
    return [...this.#leases.values()].map((lease) => ({ ...lease, heldBySelf: this.holds(lease.name) }))
  }

  /** Null if nobody holds or claims it. */
  get(name: string): ClaimedLease | null {
    const lease = this.#leases.get(name)
    return lease === undefined ? null : { ...lease, heldBySelf: this.holds(name) }
  }

  /** True while this node may act as the holder. Ask again before each step that only the holder may take. */
  holds(name: string): boolean {
    return this.#session.validForMs > 0 && this.#held.has(name)
  }

  /** Gives a lease back, and retries until that is done. The work under the lease must have ended. */
  release(name: string): void {
    const token = this.#leases.get(name)?.fencingToken
    if (!this.#held.delete(name) || typeof token !== 'number') return
    this.#log.info({ lease: this.#options.prefix + name }, 'this node gives a lease back')
    this.#releasing.set(name, token)
    this.#loop.wake()
  }

  /** Calls `listener` when any answer of this object may have changed. Returns a function that stops it. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** One round. Answers after how many milliseconds the next one is due. */
  async #step(signal: AbortSignal): Promise<number> {
    if (this.#wanted.size === 0 && this.#session.id === null) return IDLE_MS
    if (this.#wanted.size + this.#held.size + this.#releasing.size > 0) this.#usedAt = this.#clock.now()
    else if (this.#clock.now() - this.#usedAt >= IDLE_MS) {
      await this.#session.end()
      this.#leases = new Map()
      return IDLE_MS
    }
    if (!(await this.#session.keep(signal))) {
      this.#held = new Set()
      this.#loop.wake()
      return 0
    }
    this.#tellExpiry()
    const { view } = await this.#client.read('stale')
    const away = this.#absence.find(view)
    if (away !== null) {
      await this.#options.beforeReturn?.(away.names.map(decoded))
      await this.#locks.pass(away.names, away.session, this.#session.id ?? '', signal)
      // This node's copy of the state may show that late.
      await this.#client.read('default', this.#session.callOptions(signal))
      return 0
    }
    const claimed = this.#refresh(view)
    this.#known = true
    this.#tell()
    await this.#giveBack(signal)
    await this.#claim(claimed, signal)
    for (const names of [this.#freeSince, this.#notBefore])
      for (const name of names.keys()) if (!this.#wanted.has(name)) names.delete(name)
    for (const name of this.#wanted) {
      if (signal.aborted || this.#mustRenew()) break
      if (this.#takenInMs(name) <= 0) await this.#acquire(name, signal)
    }
    const waits = this.#wanted.values().map((name) => this.#takenInMs(name))
    return Math.max(0, Math.min(this.#session.renewInMs, LOOK_MS, ...waits))
  }

  /**
   * True if a renewal is due. Many proposals in a row can outlast the session, so the round ends and the next one
   * renews first.
   */
  #mustRenew(): boolean {
    if (!this.#loop.isRunning || this.#session.renewInMs > 0) return false
    this.#loop.wake()
    return true
  }

  /** Tells listeners when the session becomes invalid, also while a call of the current round is slow. */
  #tellExpiry(): void {
    clearTimeout(this.#expiry)
    const leftMs = this.#session.validForMs
    // A timer may fire before its time on the clock.
    if (leftMs > 0) this.#expiry = setTimeout(() => this.#tellExpiry(), leftMs + 1)
    else this.#tell()
  }

  /** Reads who holds and claims what. Answers the claims of this node. */
  #refresh(view: StateView): ReadonlySet<string> {
    const { prefix } = this.#options
    const own = this.#session.id
    const names = new Map<string, { claimants: Set<string>; holder: string | null; token: number | null }>()
    const entryOf = (name: string) => {
      const known = names.get(name) ?? { claimants: new Set<string>(), holder: null, token: null }
      names.set(name, known)
      return known
    }
    const claimed = new Set<string>()
    for (const { name, nodeId, session } of claimsIn(view, prefix)) {
      entryOf(name).claimants.add(nodeId)
      if (session === own) claimed.add(name)
    }
    const held = new Set<string>()
    for (const { name: encoded, holder, fencingToken, session } of this.#locks.read(view)) {
      if (session === null) continue
      const name = decoded(encoded)
      const lease = entryOf(name)
      lease.holder = holder
      lease.token = fencingToken
      if (session === own && this.#releasing.get(name) !== fencingToken) held.add(name)
    }
    for (const name of this.#releasing.keys()) {
      if (names.get(name)?.token !== this.#releasing.get(name)) this.#releasing.delete(name)
    }
    this.#held = held
    this.#leases = new Map(
      [...names]
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .map(([name, { claimants, holder, token }]) => [
          name,
          { name, holder, fencingToken: token, claimants: [...claimants].sort() },
        ]),
    )
    return claimed
  }

  /** Writes the claims of this node to the log, and deletes those it no longer has. */
  async #claim(claimed: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    const session = this.#session.id ?? ''
    const value = new TextEncoder().encode(this.#options.nodeId)
    const now = this.#clock.now()
    for (const name of claimed) {
      if (!this.#claimedAt.has(name)) this.#claimedAt.set(name, now)
      if (this.#wanted.has(name)) continue
      if (this.#mustRenew()) return
      const key = this.#claimKey(name, session)
      await this.#client.propose({ type: 'kv.delete', key }, this.#session.callOptions(signal))
    }
    for (const name of this.#claimedAt.keys()) if (!claimed.has(name)) this.#claimedAt.delete(name)
    for (const name of this.#wanted) {
      if (claimed.has(name)) continue
      if (this.#mustRenew()) return
      const key = this.#claimKey(name, session)
      const command = { type: 'kv.acquire' as const, key, value, flags: 0n, session }
      await this.#client.propose(command, this.#session.callOptions(signal))
    }
  }

  async #giveBack(signal: AbortSignal): Promise<void> {
    for (const name of this.#releasing.keys()) {
      if (this.#mustRenew()) return
      await this.#locks.release(encodeURIComponent(name), signal)
    }
  }

  /** Milliseconds until this node may take a lease that it wants; Infinity while somebody holds it. */
  #takenInMs(name: string): number {
    const { rank, mayHold, settleMs } = this.#options
    const lease = this.#leases.get(name)
    const claimedAt = this.#claimedAt.get(name)
    const now = this.#clock.now()
    if (lease === undefined || claimedAt === undefined || lease.holder !== null) {
      this.#freeSince.delete(name)
      this.#notBefore.delete(name)
      return Number.POSITIVE_INFINITY
    }
    const since = this.#freeSince.get(name) ?? now
    this.#freeSince.set(name, since)
    if (!mayHold(lease.claimants)) return Number.POSITIVE_INFINITY
    const headStartMs = Math.min(rank(lease.claimants) * HEAD_START_MS, HEAD_START_MS_MAX)
    const at = Math.max(claimedAt + settleMs, since) + headStartMs
    return Math.max(at, this.#notBefore.get(name) ?? 0) - now
  }

  async #acquire(name: string, signal: AbortSignal): Promise<void> {
    const encoded = encodeURIComponent(name)
    const isGranted = await this.#locks.acquire(encoded, signal)
    // This node's copy of the state may show a granted lease late.
    const waitMs = isGranted ? AGAIN_MS.max : await this.#locks.delayLeftMs(encoded, signal)
    this.#notBefore.set(name, this.#clock.now() + Math.min(Math.max(waitMs, AGAIN_MS.min), AGAIN_MS.max))
  }

  #claimKey(name: string, session: string): string {
    return textToKey(`${CLAIM_PREFIX}${this.#options.prefix}${encodeURIComponent(name)}/${session}`)
  }

  #tell(): void {
    for (const listener of [...this.#listeners]) {
      try {
        listener()
      } catch (error) {
        this.#log.error({ err: error }, 'a listener of leases failed')
      }
    }
  }
}

/** Returns the claims of all nodes on the leases with this prefix. */
export function claimsIn(
  view: StateView,
  prefix: string,
): readonly { readonly name: string; readonly nodeId: string; readonly session: string }[] {
  return view.kvList(textToKey(CLAIM_PREFIX + prefix)).flatMap(({ key, session, value }) => {
    const [name = ''] = keyToText(key)
      .slice(CLAIM_PREFIX.length + prefix.length)
      .split('/')
    return session === null ? [] : { name: decoded(name), nodeId: new TextDecoder().decode(value), session }
  })
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    // Somebody wrote the key by hand.
    return text
  }
}
