/** Tells the time. It is injected, so that tests can move it. */
export interface Clock {
  /** Monotonic milliseconds: for timeouts and leases. */
  now(): number
  /** Unix milliseconds: for people, and as a second opinion on the monotonic clock. Never compared between nodes. */
  wall(): number
}

/** A timer that was armed. */
export interface Timer {
  cancel(): void
}

/** The monotonic clock with timers that run by it. */
export interface Timers extends Pick<Clock, 'now'> {
  /** Calls `fire` once after `delayMs`. */
  after(delayMs: number, fire: () => void): Timer
}

/** Node fires a timer with a longer delay after 1 ms. */
const DELAY_MS_MAX = 2 ** 31 - 1

/** The clocks of this machine. It cuts delays above 24 days to that. */
export const systemClock: Clock & Timers = {
  now: () => performance.now(),
  wall: () => Date.now(),
  after(delayMs, fire) {
    const timer = setTimeout(fire, Math.min(Math.max(delayMs, 0), DELAY_MS_MAX))
    return { cancel: () => clearTimeout(timer) }
  },
}
