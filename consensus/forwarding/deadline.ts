import type { Clock } from '../../runtime/clock.ts'
import type { CallOptions } from '../client.ts'

export const DEFAULT_TIMEOUT_MS = 2500
/** Most waits are over long before this. */
const GRACE_MS = 20

/** A wait that needs a timer and a listener only if it lasts. */
interface Wait {
  arm(): void
}

/** Makes the deadlines of one client. Their waits share a timer at first, because one for each costs more than a small write. */
export class Deadlines {
  readonly clock: Clock
  #young: Wait[] = []
  #older: Wait[] = []
  #isTicking = false

  constructor(clock: Clock) {
    this.clock = clock
  }

  /** The deadline of a call that begins now. */
  begin(options?: CallOptions): Deadline {
    return new Deadline(this, options)
  }

  /** Arms a wait within twice `GRACE_MS`. */
  armSoon(wait: Wait): void {
    this.#young.push(wait)
    if (!this.#isTicking) this.#tick()
  }

  readonly #tick = (): void => {
    for (const wait of this.#older) wait.arm()
    this.#older = this.#young
    this.#young = []
    this.#isTicking = this.#older.length > 0
    if (this.#isTicking) setTimeout(this.#tick, GRACE_MS)
  }
}

/** How much time a call has left, and whether the caller still wants the answer. */
export class Deadline {
  readonly #all: Deadlines
  readonly #end: number
  readonly signal: AbortSignal | undefined

  constructor(all: Deadlines, options: CallOptions | undefined) {
    this.#all = all
    this.#end = all.clock.now() + (options?.timeoutMs ?? DEFAULT_TIMEOUT_MS)
    this.signal = options?.signal
  }

  get leftMs(): number {
    return this.signal?.aborted ? 0 : Math.max(0, this.#end - this.#all.clock.now())
  }

  /** Options for a call that must end with this one. */
  get rest(): CallOptions {
    return { timeoutMs: this.leftMs, ...(this.signal === undefined ? {} : { signal: this.signal }) }
  }

  /**
   * Settles like `promise`, or rejects with `late()` when the time is over or the caller has aborted. It may notice an abort
   * 40 ms late.
   */
  race<T>(promise: Promise<T>, late: () => Error): Promise<T> {
    return new Promise((resolve, reject) => {
      const race = new Race(this, () => reject(late()))
      if (this.leftMs > 2 * GRACE_MS) this.#all.armSoon(race)
      else race.arm()
      promise.then(
        (value) => {
          race.finish()
          resolve(value)
        },
        (error) => {
          race.finish()
          reject(error)
        },
      )
    })
  }
}

class Race implements Wait {
  readonly #deadline: Deadline
  /** Null once the race is over. */
  #expire: (() => void) | null
  #timer: NodeJS.Timeout | undefined

  constructor(deadline: Deadline, expire: () => void) {
    this.#deadline = deadline
    this.#expire = expire
  }

  arm(): void {
    if (this.#expire === null) return
    this.#timer = setTimeout(() => this.handleEvent(), this.#deadline.leftMs)
    this.#deadline.signal?.addEventListener('abort', this)
  }

  handleEvent(): void {
    this.#expire?.()
    this.finish()
  }

  finish(): void {
    this.#expire = null
    if (this.#timer === undefined) return
    clearTimeout(this.#timer)
    this.#deadline.signal?.removeEventListener('abort', this)
  }
}
