import { setTimeout as delay } from 'node:timers/promises'
import type { Logger } from 'pino'
import type { Clock } from '../../runtime/clock.ts'
import { Loop } from '../../runtime/loop.ts'
import {
  type CallOptions,
  CORDONS,
  type ConsensusClient,
  type LeaseInfo,
  type LeaseTenure,
} from '../client.ts'
import { refused } from '../errors.ts'
import { freeLease, LeaseLocks, type LeaseRecord } from './lease-locks.ts'
import { historyOf, LeaseMoves, ORDER_TTL_MS, orderOf } from './lease-moves.ts'
import { LeaseSession } from './lease-session.ts'
import { AGENT_SESSION_NAME } from './session-names.ts'

interface LeaseKeeperOptions {
  readonly node: string
  /** Leases this node is willing to hold. */
  readonly names: readonly string[]
  /** A dead holder's leases are free after this time: it is the failover time. Default 3,000. */
  readonly ttlMs?: number
  /**
   * How many living nodes are preferred over this one as holders. This node leaves a free lease to each of them for a
   * moment, so that the preferred node gets it if it lives. Default: none.
   */
  readonly rank?: (name: string) => number
  /** Whether this node may hold a lease now; when it may not, it gives it back. Default: always. */
  readonly mayHold?: (name: string) => boolean
  /**
   * Why this node should leave a lease that it holds to a better one; null to keep it. `wasChosen`: an operator has
   * moved the lease here. Default: never.
   */
  readonly whyYield?: (name: string, wasChosen: boolean) => string | null
}

const RETRY_MS = 300
/** A node checks at least this often what it should hold: others may have come and gone. */
const STANDING_MS = 1000
/** Head start that each preferred node gets for a free lease, and the maximum for all of them together. */
const HEAD_START_MS = 150
const HEAD_START_MS_MAX = 1000
/** A lease that came back because no better node took it stays this long before it is offered again. */
const YIELD_AGAIN_MS = 5000
const ORDER_LOOK_MS = 20

/**
 * Keeps a session of this node alive, and with it the leases that this node holds. A lease is a key locked with that
 * session, so the log fences it. The session becomes invalid here before it ends in the log, so a holder has always
 * stopped before the lease is granted to another node.
 */
export class LeaseKeeper {
  readonly #names: string[]
  readonly #session: LeaseSession
  readonly #client: ConsensusClient
  readonly #clock: Clock
  readonly #log: Logger
  readonly #options: LeaseKeeperOptions
  readonly #moves: LeaseMoves
  /** The leases of this node, with their fencing tokens. */
  readonly #held = new Map<string, number>()
  /** The leases that this node gave back last, until another node holds them. */
  readonly #givenBack = new Map<string, { fencingToken: number; reason: string; at: number }>()
  /** The leases that an operator has moved to this node. */
  readonly #chosen = new Set<string>()
  /** When this node first saw a free lease free, on the monotonic clock. */
  readonly #freeSince = new Map<string, number>()
  readonly #listeners = new Set<() => void>()
  readonly #locks: LeaseLocks
  #leases: readonly LeaseRecord[]
  readonly #loop: Loop
  /** The leases on which this node could act when the listeners were last told. */
  #announced = ''
  #lapse: NodeJS.Timeout | undefined

  constructor(
    options: LeaseKeeperOptions,
    collaborators: { client: ConsensusClient; clock: Clock; log: Logger },
  ) {
    const { node, ttlMs = 3000 } = options
    this.#names = [...options.names].sort()
    this.#session = new LeaseSession(
      { node, name: AGENT_SESSION_NAME, ttlMs, behavior: 'release', lockDelayMs: 0 },
      collaborators,
    )
    this.#options = options
    this.#client = collaborators.client
    this.#clock = collaborators.clock
    this.#log = collaborators.log
    const { client } = collaborators
    this.#locks = new LeaseLocks({ node, prefix: '' }, { client, session: this.#session })
    this.#moves = new LeaseMoves({ node }, { client, session: this.#session })
    this.#leases = this.#names.map(freeLease)
    this.#loop = new Loop(
      { retryMs: RETRY_MS },
      {
        watch: (notice) => [
          this.#locks.watch(notice),
          this.#moves.watchOrders(notice),
          this.#client.watch({ kind: 'sessions' }, notice),
          // A cordoned node may hold no leases.
          this.#client.watch(CORDONS, notice),
        ],
        step: (signal) => this.#step(signal),
        failed: (error) =>
          this.#log.debug({ err: error }, 'the lease session could not be kept; trying again'),
      },
    )
  }

  /**
   * Adds to `names`, and shortens the TTL of all leases to `ttlMs`. With `renewMs` they are renewed that often, and through other
   * nodes if need be. Those two are only for a call before the start.
   */
  add(name: string, ttlMs = Number.POSITIVE_INFINITY, renewMs?: number): void {
    this.#names.push(name)
    this.#names.sort()
    if (!this.#leases.some((lease) => lease.name === name))
      this.#leases = [...this.#leases, freeLease(name)].sort((a, b) => (a.name < b.name ? -1 : 1))
    this.#session.shorten(ttlMs)
    if (renewMs !== undefined) this.#session.renewUrgently(renewMs)
  }

  async start(): Promise<void> {
    this.#loop.start()
  }

  /** Gives all leases back at once by ending the session, so that other nodes take over without waiting. */
  async stop(): Promise<void> {
    if (!this.#loop.isRunning) return
    await this.#loop.stop()
    const reason = `${this.#options.node} stopped`
    const signal = AbortSignal.timeout(STANDING_MS)
    const held = [...this.#held].filter(([name]) => this.holds(name))
    this.#held.clear()
    this.#announce()
    // This only leaves the reason: if it fails, the end of the session frees the leases.
    await Promise.allSettled(held.map(([name, token]) => this.#moves.giveBack(name, token, reason, signal)))
    await this.#session.end()
  }

  /** Every lease, sorted by name, as this node's state has it. */
  list(): readonly LeaseInfo[] {
    return this.#leases.map((lease) => ({ ...lease, heldBySelf: this.holds(lease.name) }))
  }

  /** Calls `listener` when a lease has another holder in this node's state, or `holds` changes. Returns a function that stops it. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** True while this node may act as the holder. Ask again before each step that only the holder may take. */
  holds(name: string): boolean {
    return this.#session.validForMs > 0 && this.#held.has(name)
  }

  /** The latest holders of every lease, oldest first, as this node's state has them. */
  async history(): Promise<readonly LeaseTenure[]> {
    const { view } = await this.#client.read('stale')
    return this.#leases
      .flatMap(({ name }) => historyOf(view, name))
      .sort((a, b) => a.fencingToken - b.fencingToken)
  }

  /**
   * Asks the holder of a lease to give it back, and answers the lease with its next holder. Nothing is taken from a
   * holder, because it might not have stopped acting.
   * @param to name of the next holder; null = the best other node
   * @throws ConsensusError `CST_REFUSED` with the reason, or as `propose`
   */
  async move(name: string, to: string | null, options: CallOptions = {}): Promise<LeaseInfo> {
    const { view } = await this.#client.read('default', options)
    const { holder, fencingToken } =
      this.#locks.read(view).find((each) => each.name === name) ?? freeLease(name)
    if (fencingToken === null) throw refused(`nobody holds ${name} now; try again`)
    await this.#moves.placeOrder(name, { fencingToken, to }, options)
    const deadline = this.#clock.now() + ORDER_TTL_MS + HEAD_START_MS_MAX
    while (this.#clock.now() < deadline && options.signal?.aborted !== true) {
      const next = this.list().find((each) => each.name === name && (each.fencingToken ?? 0) > fencingToken)
      if (next === undefined) await delay(ORDER_LOOK_MS)
      else if (to === null ? next.holder !== holder : next.holder === to) return next
      else
        throw refused(
          `${to === null ? 'no other node took' : `${to} did not take`} ${name}; ${next.holder} holds it`,
        )
    }
    throw refused(`${holder} has not passed ${name} on; if it runs an older version, drain it instead`)
  }

  /** One round: looks after the session and the locks. Answers after how many milliseconds the next one is due. */
  async #step(signal: AbortSignal): Promise<number> {
    await this.#refresh()
    if (!(await this.#session.keep(signal, this.#held.size === 0))) {
      this.#held.clear()
      this.#loop.wake()
    }
    this.#announce()
    const waits = await Promise.all(
      this.#leases
        .filter(({ name }) => this.#names.includes(name))
        .map((lease) =>
          lease.session === null ? this.#take(lease.name, signal) : this.#review(lease, signal),
        ),
    )
    return Math.min(this.#session.renewInMs, STANDING_MS, ...waits.filter((ms) => ms !== null))
  }

  /** Takes a free lease, or answers for how many milliseconds it is still left to others. */
  async #take(name: string, signal: AbortSignal): Promise<number | null> {
    const { node, rank, mayHold } = this.#options
    if (signal.aborted || mayHold?.(name) === false) return null
    const to = orderOf((await this.#client.read('stale')).view, name)?.to ?? null
    const comesLast = to !== null || this.#hasJustGivenBack(name)
    const byRankMs = Math.min((rank?.(name) ?? 0) * HEAD_START_MS, HEAD_START_MS_MAX)
    const waitMs = to === node ? 0 : byRankMs + (comesLast ? HEAD_START_MS_MAX : 0)
    const leftMs = (this.#freeSince.get(name) ?? 0) + waitMs - this.#clock.now()
    if (leftMs > 0) return leftMs
    if (!(await this.#session.confirm(signal))) return 0
    if (to === node) this.#chosen.add(name)
    else this.#chosen.delete(name)
    await this.#moves.take(name, this.#clock.wall(), signal)
    return null
  }

  /** Gives a lease back if this node holds it and should not. It stops acting before the others can hear of that. */
  async #review({ name, fencingToken }: LeaseRecord, signal: AbortSignal): Promise<null> {
    const reason = this.#held.has(name) ? await this.#whyGiveBack(name) : null
    if (reason !== null && fencingToken !== null) {
      this.#held.delete(name)
      this.#givenBack.set(name, { fencingToken, reason, at: this.#clock.now() })
      this.#log.info({ lease: name, reason }, 'this node gives a lease back')
      this.#announce()
    }
    const given = this.#givenBack.get(name)
    if (given?.fencingToken === fencingToken)
      await this.#moves.giveBack(name, given.fencingToken, given.reason, signal)
    return null
  }

  async #whyGiveBack(name: string): Promise<string | null> {
    const { node, mayHold, whyYield } = this.#options
    const order = orderOf((await this.#client.read('stale')).view, name)
    if (order !== null && order.fencingToken === this.#held.get(name))
      return `an operator ${order.to === null ? 'released' : 'moved'} it from ${node}`
    if (mayHold?.(name) === false) {
      const { id, draining, cordoned } = this.#client.status()
      return `${node} ${draining.includes(id) ? 'was drained' : cordoned.includes(id) ? 'is cordoned' : 'cannot do its work'}`
    }
    return this.#hasJustGivenBack(name) ? null : (whyYield?.(name, this.#chosen.has(name)) ?? null)
  }

  #hasJustGivenBack(name: string): boolean {
    const given = this.#givenBack.get(name)
    return given !== undefined && this.#clock.now() - given.at < YIELD_AGAIN_MS
  }

  async #refresh(): Promise<void> {
    const { view } = await this.#client.read('stale')
    const leases = new Map(this.#names.map((name) => [name, freeLease(name)]))
    for (const lease of this.#locks.read(view)) leases.set(lease.name, lease)
    const before = this.#leases
    this.#leases = [...leases.values()].sort((a, b) => (a.name < b.name ? -1 : 1))
    for (const { name, session, fencingToken } of this.#leases) {
      if (session !== null) this.#freeSince.delete(name)
      else if (!this.#freeSince.has(name)) this.#freeSince.set(name, this.#clock.now())
      if (session !== null && session !== this.#session.id) this.#givenBack.delete(name)
      // What was given back may be another node's already, whatever this copy of the state says.
      const isGivenBack = this.#givenBack.get(name)?.fencingToken === fencingToken
      const isOurs = fencingToken !== null && session === this.#session.id && !isGivenBack
      if (isOurs && !this.#held.has(name))
        this.#log.info({ lease: name, event: 'acquired' }, 'this node holds a lease')
      if (!isOurs && this.#held.has(name))
        this.#log.info({ lease: name, event: 'lost' }, 'this node lost a lease')
      if (isOurs) this.#held.set(name, fencingToken)
      else this.#held.delete(name)
    }
    const moved =
      before.length !== this.#leases.length ||
      this.#leases.some(({ name, session }, i) => before[i]?.name !== name || before[i].session !== session)
    this.#announce(moved)
  }

  /** Tells the listeners of a change. A session that nobody renews runs out without an event, so a timer looks then. */
  #announce(hasMoved = false): void {
    const validMs = this.#held.size === 0 ? 0 : this.#session.validForMs
    clearTimeout(this.#lapse)
    if (validMs > 0) this.#lapse = setTimeout(() => this.#announce(), Math.ceil(validMs)).unref()
    const own = validMs > 0 ? [...this.#held].join() : ''
    if (!hasMoved && own === this.#announced) return
    this.#announced = own
    for (const listener of this.#listeners) listener()
  }
}
