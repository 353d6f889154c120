import type { Clock } from '../../runtime/clock.ts'

/** Fewer writes at a time are never made to wait: a batch of them would save little. */
const CROWD = 8
/** A batch of this size leaves at once. A larger one would save no more, and the next node would have nothing to do meanwhile. */
const FULL = { writes: 128, bytes: 64 * 1024 }
/** Longest wait for the answers to the writes under way. Writes must not pile up here, where no bound counts them. */
const HOLD_MS = 5
/** Longest wait for the next writes of the clients that were just answered. */
const LINGER_MS = 2
/** After lingering in vain so many times in a row, so many batches leave without it. */
const MISSES = { inARow: 3, batchesAfter: 32 }

/**
 * Decides when the writes that wait leave as one batch (group commit). Each batch costs messages and syncs, whatever its size.
 *
 * Clients that each wait for their answer fall into two groups, of which one is under way while the other collects. To make
 * one group of them, those that wait are held until the others are answered, and then linger until as many have come again.
 * Writes that come at their own pace would gain nothing by that, so lingering pauses when it keeps failing.
 */
export class Gatherer {
  readonly #clock: Pick<Clock, 'now'>
  readonly #release: () => void
  #phase: 'empty' | 'holding' | 'lingering' | 'released' = 'empty'
  #timer: NodeJS.Timeout | undefined
  #writes = 0
  #bytes = 0
  #lastBatch = 0
  #expected = 0
  #answeredAt = Number.NEGATIVE_INFINITY
  #misses = 0
  #batchesWithout = 0

  /** `release` is called once for each batch. It must see to it that the batch is `taken`, now or later. */
  constructor(clock: Pick<Clock, 'now'>, release: () => void) {
    this.#clock = clock
    this.#release = release
  }

  /** One more write waits. `underWay`: how many have left and have no answer yet. */
  add(bytes: number, underWay: number): void {
    this.#writes++
    this.#bytes += bytes
    if (this.#phase === 'released') return
    if (this.#writes >= FULL.writes || this.#bytes >= FULL.bytes) this.#go()
    else if (this.#phase === 'empty') {
      if (underWay >= CROWD) this.#wait('holding', HOLD_MS)
      else this.#lingerOrGo()
    } else if (this.#phase === 'lingering' && this.#writes >= this.#expected) {
      this.#misses = 0
      this.#go()
    }
  }

  /** All writes that waited have left. */
  taken(): void {
    clearTimeout(this.#timer)
    this.#phase = 'empty'
    this.#lastBatch = this.#writes
    this.#writes = 0
    this.#bytes = 0
    this.#expected = 0
    if (this.#batchesWithout > 0) this.#batchesWithout--
  }

  /** The last write under way has its answer. */
  answered(): void {
    this.#expected = this.#writes + this.#lastBatch
    this.#answeredAt = this.#clock.now()
    if (this.#phase === 'holding') this.#lingerOrGo()
  }

  #lingerOrGo(): void {
    const isAwaited = this.#expected >= CROWD && this.#writes < this.#expected && this.#batchesWithout === 0
    if (isAwaited && this.#clock.now() - this.#answeredAt < HOLD_MS) this.#wait('lingering', LINGER_MS)
    else this.#go()
  }

  #wait(phase: 'holding' | 'lingering', ms: number): void {
    clearTimeout(this.#timer)
    this.#phase = phase
    // A timer that is due runs before the sockets are read, and what is in them has come in time.
    const timer = setTimeout(() => setImmediate(() => this.#timer === timer && this.#timeIsOver()), ms)
    this.#timer = timer
  }

  #timeIsOver(): void {
    if (this.#phase === 'lingering' && ++this.#misses >= MISSES.inARow) {
      this.#misses = 0
      this.#batchesWithout = MISSES.batchesAfter
    }
    this.#go()
  }

  #go(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#phase = 'released'
    this.#release()
  }
}
