import type { Clock } from '../../runtime/clock.ts'

/** A point in time on both clocks of this machine. */
export interface Moment {
  readonly now: number
  readonly wall: number
}

/**
 * A lease for reads: for its time a quorum has promised to elect nobody else, so the leader may answer reads without
 * asking the quorum again (thesis 6.4.1). It has nothing to do with the leases that nodes hold (`leases/`).
 *
 * Its time counts from before the quorum was asked, on the monotonic clock. The wall clock must agree, because the
 * monotonic one stands still while a machine is suspended. The nodes that promised count ticks of their own timers. So
 * the lease is half as long as their promise, and neither drift nor a timer that fires early can make it outlive that.
 */
export class ReadLease {
  readonly #clock: Clock
  readonly #validMs: number
  #since: Moment | null = null

  constructor(promisedMs: number, clock: Clock) {
    this.#validMs = promisedMs / 2
    this.#clock = clock
  }

  moment(): Moment {
    return { now: this.#clock.now(), wall: this.#clock.wall() }
  }

  /** A quorum that was asked after `since` has granted a lease. */
  extend(since: Moment): void {
    if (this.#since === null || since.now > this.#since.now) this.#since = since
  }

  /** Ends the lease: this node no longer leads, hands over, or other nodes vote now. */
  drop(): void {
    this.#since = null
  }

  get isValid(): boolean {
    if (this.#since === null) return false
    const { now, wall } = this.moment()
    const elapsedWall = wall - this.#since.wall
    return now - this.#since.now < this.#validMs && elapsedWall >= 0 && elapsedWall < this.#validMs
  }
}
