import type { Clock } from '../../runtime/clock.ts'

/** A lazy ticker makes up for this many ticks at most, which is the longest election timeout. It also waits no longer. */
const LAZY_TICKS = 20

interface TickerCollaborators {
  readonly clock: Pick<Clock, 'now'>
  readonly tick: () => void
  /** True if a tick can make this node send something. */
  readonly mayAct: () => boolean
}

/**
 * Gives a replica its ticks. On a node that does not vote, ticks only count the time, and nothing reads that before the next input.
 * So there they wait for that input, and wake an idle process far less often.
 */
export class Ticker {
  readonly #tickMs: number
  readonly #with: TickerCollaborators
  #timer: NodeJS.Timeout | undefined
  /** While it is lazy: the time up to which the ticks are given. */
  #givenTo: number | null = null

  constructor(tickMs: number, collaborators: TickerCollaborators) {
    this.#tickMs = tickMs
    this.#with = collaborators
  }

  start(): void {
    this.#arm(!this.#with.mayAct())
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#timer = undefined
    this.#givenTo = null
  }

  /** Call when `mayAct` may have changed. */
  adapt(): void {
    const isLazy = !this.#with.mayAct()
    if (this.#timer !== undefined && isLazy !== (this.#givenTo !== null)) this.#arm(isLazy)
  }

  /** Gives the ticks that are owed. Call before each input. */
  catchUp(): void {
    if (this.#givenTo === null) return
    const owed = Math.floor((this.#with.clock.now() - this.#givenTo) / this.#tickMs)
    if (owed < 1) return
    this.#givenTo += owed * this.#tickMs
    for (let i = 0; i < Math.min(owed, LAZY_TICKS) && this.#givenTo !== null; i++) this.#with.tick()
    this.#timer?.refresh()
  }

  #arm(isLazy: boolean): void {
    clearInterval(this.#timer)
    this.#givenTo = isLazy ? this.#with.clock.now() : null
    this.#timer = isLazy
      ? setInterval(() => this.catchUp(), LAZY_TICKS * this.#tickMs)
      : setInterval(this.#with.tick, this.#tickMs)
  }
}
