/** A stream that has been quiet sends this much before those that are busy. */
const HEAD_START_BYTES = 16 * 1024

/**
 * The order in which streams send when the line is full: the one that has had least goes first. So downloads share the line
 * evenly, and a short answer waits for none of them. This is start-time fair queueing, with bytes as the virtual time.
 */
export class FairQueue {
  /** The next one is the last. */
  readonly #waiting: { readonly stream: number; readonly start: number; readonly send: () => void }[] = []
  /** By stream: where its last frame ended. */
  readonly #ends = new Map<number, number>()
  #now = 0

  get waiting(): number {
    return this.#waiting.length
  }

  /** A stream waits for one frame at a time. */
  wait(stream: number, send: () => void): void {
    const start = this.#startOf(stream)
    const at = this.#waiting.findIndex((other) => other.start <= start)
    this.#waiting.splice(at < 0 ? this.#waiting.length : at, 0, { stream, start, send })
  }

  /** Lets the next stream send. */
  next(): void {
    this.#waiting.pop()?.send()
  }

  /** Counts the data that a stream has sent. */
  count(stream: number, bytes: number): void {
    const start = this.#startOf(stream)
    this.#now = Math.max(this.#now, start)
    this.#ends.set(stream, start + bytes)
  }

  forget(stream: number): void {
    this.#ends.delete(stream)
    const at = this.#waiting.findIndex((each) => each.stream === stream)
    if (at >= 0) this.#waiting.splice(at, 1)
  }

  #startOf(stream: number): number {
    return Math.max(this.#ends.get(stream) ?? -Infinity, this.#now - HEAD_START_BYTES)
  }
}
