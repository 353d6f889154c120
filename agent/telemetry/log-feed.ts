import { Listeners } from '../../runtime/listeners.ts'
import { RecentLog } from './recent-log.ts'

/** Keeps the latest lines of the log, and passes new ones to those who follow it while the agent runs, such as /v1/agent/monitor. */
export class LogFeed {
  readonly recent = new RecentLog()
  readonly #listeners = new Listeners<[line: string, level: number]>()

  /**
   * Calls the listener with each line (JSON, with its line break) and its level in pino's numbers. Returns a function that stops
   * it.
   */
  follow(listener: (line: string, level: number) => void): () => void {
    return this.#listeners.add(listener)
  }

  /** Passes a line to all listeners. They must not log, which would call them again. */
  publish(line: string, level: number): void {
    this.recent.add(line)
    this.#listeners.notify(line, level)
  }
}
