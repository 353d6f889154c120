/** Something that will happen. */
export interface Event {
  readonly atMs: number
  readonly order: number
  /** Null once it is cancelled. */
  run: (() => void) | null
}

/** The virtual time, and all that will happen in it. Events of the same moment run in the order in which they were added. */
export class Events {
  /** Milliseconds since the world began. */
  nowMs = 0
  /** How many events have run. */
  count = 0
  /** A checksum of the times of all events that have run. */
  checksum = 0
  /** A binary heap. */
  readonly #heap: Event[] = []
  #added = 0

  after(delayMs: number, run: () => void): Event {
    const event = { atMs: this.nowMs + delayMs, order: this.#added++, run }
    const heap = this.#heap
    let at = heap.length
    for (; at > 0 && isBefore(event, heap[(at - 1) >> 1] as Event); at = (at - 1) >> 1)
      heap[at] = heap[(at - 1) >> 1] as Event
    heap[at] = event
    return event
  }

  /** Moves the time to the next event and runs it. False if there is none. */
  runNext(): boolean {
    for (let event = this.#take(); event !== undefined; event = this.#take()) {
      const { run, atMs } = event
      if (run === null) continue
      event.run = null
      this.nowMs = atMs
      this.count++
      this.checksum = (Math.imul(this.checksum, 31) + ((atMs * 1000) % 2 ** 31)) | 0
      run()
      return true
    }
    return false
  }

  #take(): Event | undefined {
    const heap = this.#heap
    const first = heap[0]
    const last = heap.pop()
    if (last === undefined || last === first) return first
    let at = 0
    for (let child = 1; child < heap.length; at = child, child = 2 * child + 1) {
      const right = heap[child + 1]
      if (right !== undefined && isBefore(right, heap[child] as Event)) child++
      if (!isBefore(heap[child] as Event, last)) break
      heap[at] = heap[child] as Event
    }
    heap[at] = last
    return first
  }
}

function isBefore(a: Event, b: Event): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order)
}
