import type { NodeId } from '../raft/types.ts'

/** All times are in milliseconds. */
interface ReachabilityOptions {
  /** A node that has said nothing for this long is silent. */
  readonly silentMs: number
  /** How long a node that was never lost must have answered without a break to count as settled. */
  readonly settleMs: number
  /** The maximum of that time for a node that was lost repeatedly. Default 5 minutes. */
  readonly settleMsMax?: number
  /** How long a return is remembered. Default 10 minutes. */
  readonly windowMs?: number
}

const SETTLE_GROWTH = 4
/** Returns remembered for one node. More would change nothing, because the time to settle is at its maximum. */
const RETURNS_MAX = 8
/** Former members remembered: a node that leaves and joins again may also flap. */
const FORMER_MAX = 64

interface History {
  /** When it was last heard; null if never since `restart`. */
  lastHeard: number | null
  /** By how much the leader's ticks have come late since then. */
  excusedMs: number
  /** When its answers without a break began; null before the first one. */
  since: number | null
  /** It was lost and has not been heard since. */
  isLost: boolean
  /** When it came back after it was lost, oldest first. */
  returns: number[]
}

/**
 * What a leader remembers about the other nodes: how long each has been silent, and how often each was lost and came
 * back within a sliding window. Pure: the caller passes the time of the leader's monotonic clock.
 */
export class Reachability {
  readonly #silentMs: number
  readonly #settleMs: number
  readonly #settleMsMax: number
  readonly #windowMs: number
  readonly #histories = new Map<NodeId, History>()

  constructor(options: ReachabilityOptions) {
    this.#silentMs = options.silentMs
    this.#settleMs = options.settleMs
    this.#settleMsMax = options.settleMsMax ?? 5 * 60_000
    this.#windowMs = options.windowMs ?? 10 * 60_000
  }

  #of(id: NodeId): History {
    const known = this.#histories.get(id)
    if (known !== undefined) return known
    const history: History = { lastHeard: null, excusedMs: 0, since: null, isLost: false, returns: [] }
    this.#histories.set(id, history)
    return history
  }

  #isSilent({ lastHeard, excusedMs }: History, now: number): boolean {
    return lastHeard !== null && now - lastHeard - excusedMs > this.#silentMs
  }

  /** A message came from the node. */
  heard(id: NodeId, now: number): void {
    const history = this.#of(id)
    if (history.isLost || this.#isSilent(history, now)) {
      history.returns = [...history.returns, now].slice(-RETURNS_MAX)
      history.since = now
    } else {
      history.since ??= now
    }
    history.isLost = false
    history.lastHeard = now
    history.excusedMs = 0
  }

  /** A tick of the leader has come late. Its heartbeats follow the ticks, so the answers may be late by as much without being a break. */
  excuse(lateMs: number): void {
    for (const history of this.#histories.values()) history.excusedMs += lateMs
  }

  /** The connection to the node broke, or another node saw it fail. */
  lost(id: NodeId): void {
    const history = this.#histories.get(id)
    if (history !== undefined && history.since !== null) history.isLost = true
  }

  /**
   * Forgets when each node was heard: this node has just begun to lead, or was paused and could hear nobody. The
   * returns stay remembered.
   */
  restart(): void {
    for (const history of this.#histories.values()) {
      history.lastHeard = null
      history.since = null
      history.isLost = false
      history.excusedMs = 0
    }
  }

  /** How long the node has said nothing, counted from the first call of this method if it was never heard. */
  silentMs(id: NodeId, now: number): number {
    const history = this.#of(id)
    history.lastHeard ??= now
    return now - history.lastHeard
  }

  flaps(id: NodeId, now: number): number {
    const { returns = [] } = this.#histories.get(id) ?? {}
    return returns.filter((at) => now - at < this.#windowMs).length
  }

  /**
   * True once the node has answered without a break for `settleMs`, or for longer if it was lost lately: each return
   * multiplies the time.
   */
  isSettled(id: NodeId, now: number, settleMs = this.#settleMs): boolean {
    const history = this.#histories.get(id)
    if (history === undefined || history.since === null || history.isLost) return false
    if (this.#isSilent(history, now)) return false
    const neededMs = settleMs * SETTLE_GROWTH ** this.flaps(id, now)
    return now - history.since >= Math.min(neededMs, Math.max(settleMs, this.#settleMsMax))
  }

  /** True for a node that was recently lost and has not settled since. */
  isFlapping(id: NodeId, now: number, settleMs = this.#settleMs): boolean {
    return this.flaps(id, now) > 0 && !this.isSettled(id, now, settleMs)
  }

  /**
   * Forgets nodes that are not in `members` and have no return within the window, and the oldest former members beyond
   * the limit.
   */
  retain(members: { has(id: NodeId): boolean }, now: number): void {
    const former: NodeId[] = []
    for (const [id, history] of this.#histories) {
      if (members.has(id)) continue
      history.lastHeard = null
      history.since = null
      if (this.flaps(id, now) === 0) this.#histories.delete(id)
      else former.push(id)
    }
    for (const id of former.slice(0, -FORMER_MAX)) this.#histories.delete(id)
  }

  /** Number of nodes that are remembered. */
  get size(): number {
    return this.#histories.size
  }
}
