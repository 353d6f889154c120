import { countGarbage } from '../../../runtime/garbage.ts'

/** The agent moves this much before it lets timers and other sockets have their turn. */
const TURN_BYTES_MAX = 1024 * 1024
/** Each connection that goes on may bring 128 kB. */
const RESUMED_PER_TURN = 8

/**
 * Keeps the bytes of users from holding up heartbeats. libuv reads up to 2 MB from each socket in one turn of the event loop, so
 * two hundred busy connections would stop everything else for a second.
 */
export class Pace {
  #bytes = 0
  readonly #waiting: (() => void)[] = []

  /** Counts bytes that were moved. False if their source must `wait`. */
  spend(bytes: number): boolean {
    countGarbage(bytes)
    this.#bytes += bytes
    return this.#bytes <= TURN_BYTES_MAX
  }

  /** Calls `resume` in a later turn, in the order of these calls. */
  wait(resume: () => void): void {
    if (this.#waiting.push(resume) === 1) setImmediate(() => this.#turn())
  }

  #turn(): void {
    this.#bytes = 0
    const next = this.#waiting.splice(0, RESUMED_PER_TURN)
    if (this.#waiting.length > 0) setImmediate(() => this.#turn())
    for (const resume of next) resume()
  }
}
