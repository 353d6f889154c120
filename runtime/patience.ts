/* Time limits for work that a slow host needs longer for. They are not for limits that safety rests on, such as those of leases. */

import { type Clock, systemClock, type Timer } from './clock.ts'
import { isOverloaded } from './overload.ts'

/** No limit grows beyond this many times its usual length, so work that only looks busy is given up too. */
export const STRETCH_MAX = 8

/** A time limit for a loop that looks at some work. It is renewed while the work makes progress, and doubles after each miss. */
export class Patience {
  readonly #usualMs: number
  readonly #clock: Pick<Clock, 'now'>
  #misses = 0
  #beganAtMs = 0
  #dueAtMs = 0

  /** The first attempt begins now. */
  constructor(usualMs: number, clock: Pick<Clock, 'now'> = systemClock) {
    this.#usualMs = usualMs
    this.#clock = clock
    this.begin()
  }

  /** Counts from now on. Call it when the work has really started. */
  begin(): void {
    this.#beganAtMs = this.#clock.now()
    this.#dueAtMs = this.#beganAtMs + this.#usualMs * Math.min(STRETCH_MAX, 2 ** this.#misses)
  }

  /** Gives the next attempt the usual time again. */
  succeeded(): void {
    this.#misses = 0
  }

  get waitedMs(): number {
    return this.#clock.now() - this.#beganAtMs
  }

  /**
   * Tells whether to give this attempt up, which counts as a miss.
   * @param deservesMore is asked whenever the time has run out. Work that shows no progress gets more time on an overloaded host.
   */
  async isOver(deservesMore: () => boolean | Promise<boolean> = isOverloaded): Promise<boolean> {
    if (this.#clock.now() < this.#dueAtMs) return false
    if (this.waitedMs < STRETCH_MAX * this.#usualMs && (await deservesMore())) {
      this.#dueAtMs = this.#clock.now() + this.#usualMs
      return false
    }
    this.#misses++
    return true
  }
}

/**
 * Creates a signal that aborts as that of `AbortSignal.timeout` does, but whose time is renewed as long as the work deserves more.
 * @param deservesMore receives the number of times that `usualMs` has passed
 */
export function patientTimeout(
  usualMs: number,
  deservesMore: (periods: number) => boolean = isOverloaded,
): Timer & { readonly signal: AbortSignal } {
  const expired = new AbortController()
  let periods = 0
  const timer = setInterval(
    () => {
      if (++periods < STRETCH_MAX && deservesMore(periods)) return
      clearInterval(timer)
      expired.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError'))
    },
    Math.min(usualMs, 2 ** 31 - 1),
  ).unref()
  return { signal: expired.signal, cancel: () => clearInterval(timer) }
}
