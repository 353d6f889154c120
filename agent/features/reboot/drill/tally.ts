import type { RouteFigures } from './answers.ts'

/** Counts the requests for one route. */
export class Tally {
  #figures: RouteFigures = { requests: 0, failures: 0, longestGapMs: 0, lastFailure: null }
  #failingSinceMs: number | null = null
  #failuresInARow = 0

  get figures(): RouteFigures {
    return this.#figures
  }

  /** One failed request alone does not make a route count as down. */
  get isDown(): boolean {
    return this.#failuresInARow > 1
  }

  /** Call it in the order in which the requests were sent. */
  add(sentMs: number, fault: string | null): void {
    const { requests, failures, longestGapMs, lastFailure } = this.#figures
    const sinceMs = this.#failingSinceMs ?? sentMs
    this.#figures = {
      requests: requests + 1,
      failures: failures + Number(fault !== null),
      longestGapMs: Math.max(longestGapMs, Math.round(sentMs - sinceMs)),
      lastFailure: fault ?? lastFailure,
    }
    this.#failingSinceMs = fault === null ? null : sinceMs
    this.#failuresInARow = fault === null ? 0 : this.#failuresInARow + 1
  }
}
