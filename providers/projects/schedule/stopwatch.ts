/**
 * Tells how long conditions have held, by the monotonic clock of one node. It lives only in memory: the next scheduler begins to
 * count anew, which may delay a decision but never hastens one.
 */
export class Stopwatch {
  #since = new Map<string, number>()

  /** Whether the last step has asked about anything, so that the mere passing of time may change its decision. */
  get isRunning(): boolean {
    return this.#since.size > 0
  }

  /** Begins a step at `now`. A condition that the step does not ask about is forgotten. */
  lap(now: number): (condition: string) => number {
    const before = this.#since
    const asked = new Map<string, number>()
    this.#since = asked
    return (condition) => {
      const since = before.get(condition) ?? now
      asked.set(condition, since)
      return now - since
    }
  }
}
