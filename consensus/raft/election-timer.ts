import type { RaftOptions } from './options.ts'

/**
 * Counts the ticks that decide when a node campaigns, and when it votes for nobody: since it last heard its leader, and
 * since it granted the leader a lease.
 */
export class ElectionTimer {
  readonly #electionTicks: number
  readonly #random: () => number
  #elapsed = 0
  #timeout = 0
  /** Evidence from outside says that the leader is gone, so this node no longer protects it. */
  #leaderLost = false
  /** Ticks at each of which this node asks for pre-votes, because the others may learn of the leader's loss a moment later. */
  #hurriedTicks = 0
  /**
   * Ticks for which this node votes for nobody, because it granted the leader a lease, or may have done so before its
   * start.
   */
  #leaseTicks: number

  constructor(options: Pick<RaftOptions, 'electionTicks' | 'random'>, mayHaveGranted: boolean) {
    this.#electionTicks = options.electionTicks
    this.#random = options.random
    this.#leaseTicks = mayHaveGranted ? options.electionTicks : 0
  }

  tick(): void {
    this.#elapsed++
    if (this.#leaseTicks > 0) this.#leaseTicks--
    if (this.#hurriedTicks > 0) this.#hurriedTicks--
  }

  /** Restarts with a new random timeout: the role or the term has changed. */
  reset(): void {
    this.#leaderLost = false
    this.#elapsed = 0
    this.#timeout = this.#electionTicks + Math.floor(this.#random() * this.#electionTicks)
  }

  /** Restarts with the same timeout. */
  restart(): void {
    this.#elapsed = 0
  }

  heardLeader(): void {
    this.#elapsed = 0
    this.#leaderLost = false
    this.stopHurrying()
  }

  /** The leader seems to be gone: a campaign is due at each tick of the longest timeout, which outlasts a granted lease. */
  leaderLost(): void {
    this.#leaderLost = true
    this.#hurriedTicks = 2 * this.#electionTicks
  }

  /** Returns to the random timeout, because somebody leads or is being elected. */
  stopHurrying(): void {
    this.#hurriedTicks = 0
  }

  /** True if it is time to campaign. */
  get isDue(): boolean {
    return this.#hurriedTicks > 0 || this.#elapsed >= this.#timeout
  }

  /** True once the shortest possible timeout has passed. A leader must hear a quorum within this time. */
  get isShortestOver(): boolean {
    return this.#elapsed >= this.#electionTicks
  }

  /** True if the leader was heard so recently that no candidate may depose it (thesis 4.2.3). */
  get leaderHolds(): boolean {
    return !this.#leaderLost && !this.isShortestOver
  }

  /** Grants the leader a lease: this node votes for nobody for `electionTicks`. */
  grantLease(): void {
    this.#leaseTicks = this.#electionTicks
  }

  /** True while a granted lease may still hold. */
  get leaseGranted(): boolean {
    return this.#leaseTicks > 0
  }
}
