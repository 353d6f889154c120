import { systemClock, type Timer, type Timers } from './clock.ts'

/** Coarse timers fire at the multiples of this. */
export const COARSE_MS = 500

/**
 * Timers for regular looks that need no exact time. Each fires at the nearest multiple of `COARSE_MS` on the clock, so that they
 * share one wake-up, which costs an idle process more than most looks do. Delays under half of that stay exact.
 */
export class CoarseTimers implements Timers {
  readonly #exact: Timers
  /** By the time at which they fire. */
  readonly #slots = new Map<number, { readonly timer: Timer; readonly due: Set<() => void> }>()

  constructor(exact: Timers) {
    this.#exact = exact
  }

  now(): number {
    return this.#exact.now()
  }

  after(delayMs: number, fire: () => void): Timer {
    if (delayMs < COARSE_MS / 2) return this.#exact.after(delayMs, fire)
    const now = this.now()
    const at = Math.round((now + delayMs) / COARSE_MS) * COARSE_MS
    const slot = this.#slots.get(at) ?? this.#open(at, now)
    // The same function may wait twice.
    const own = (): void => fire()
    slot.due.add(own)
    return {
      cancel: () => {
        if (!slot.due.delete(own) || slot.due.size > 0 || this.#slots.get(at) !== slot) return
        slot.timer.cancel()
        this.#slots.delete(at)
      },
    }
  }

  #open(at: number, now: number) {
    const due = new Set<() => void>()
    // Timers count whole milliseconds and may fire early.
    const timer = this.#exact.after(Math.ceil(at - now) + 1, () => {
      this.#slots.delete(at)
      for (const fire of due) fire()
    })
    const slot = { timer, due }
    this.#slots.set(at, slot)
    return slot
  }
}

/** The coarse timers of this process. */
export const coarseTimers: Timers = new CoarseTimers(systemClock)
