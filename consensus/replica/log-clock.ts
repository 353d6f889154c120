import type { Clock } from '../../runtime/clock.ts'
import type { StateMachine } from '../state/state-machine.ts'

/**
 * The time that a leader stamps on log entries, in milliseconds. It is the only time the state machine knows. It
 * continues from the last stamp in the log, at the pace of the leader's monotonic clock. So no wrong wall clock ends a
 * lock delay early or late. While nobody leads, it stands still.
 */
export class LogClock {
  readonly #clock: Pick<Clock, 'now'>
  #term = -1
  #logTime = 0
  #since = 0

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock
  }

  /** The stamp for a proposal of this term. `state`: the leader's own state. */
  stamp(term: number, state: Pick<StateMachine, 'logTime'>): number {
    const now = this.#clock.now()
    const stamp = Math.floor(this.#logTime + now - this.#since)
    if (term === this.#term && stamp >= state.logTime) return stamp
    // A new term has begun, or entries of an earlier one have been applied since.
    this.#term = term
    this.#logTime = state.logTime
    this.#since = now
    return this.#logTime
  }
}
