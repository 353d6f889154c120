import { setTimeout as sleep } from 'node:timers/promises'

const SLICE_MS = 5

/**
 * Shares the thread between all logs of this node and the rest of the agent, whose heartbeats must not wait for a flood of lines
 * or a costly pattern. After each slice of work on logs, the rest has as long for itself.
 */
export class LogPace {
  #sliceSinceMs: number | null = null
  #resting: Promise<void> | null = null

  /** Runs a short piece of work when it is the turn of logs. */
  async run<T>(work: () => T): Promise<T> {
    while (this.#resting !== null) await this.#resting
    if (this.#sliceSinceMs === null) {
      this.#sliceSinceMs = performance.now()
      setImmediate(() => {
        this.#sliceSinceMs = null
      })
    }
    const result = work()
    const busyMs = performance.now() - this.#sliceSinceMs
    if (busyMs > SLICE_MS) {
      this.#resting = sleep(busyMs).then(() => {
        this.#resting = null
      })
    }
    return result
  }
}
