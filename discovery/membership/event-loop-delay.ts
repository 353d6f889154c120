import { monitorEventLoopDelay } from 'node:perf_hooks'
import type { Timer } from '../../runtime/clock.ts'
import { COARSE_MS, coarseTimers } from '../../runtime/coarse-timers.ts'

const SAMPLE_MS = 1000
const RECENT_SAMPLES = 15
/** A delay is seen up to this much too short. */
const RESOLUTION_MS = 50
/** The close watch ends after this many samples without a sign of load. */
const CALM_SAMPLES = 15

/**
 * Reports once a second the longest delay of the event loop in ms. A slow node must not blame others.
 *
 * Watching closely wakes an idle agent more often than all its messages do. So at rest only the timer of the report is watched.
 * The close watch begins when that timer is late, or when the loop has worked for long enough to have delayed something.
 */
export class EventLoopDelay {
  readonly #onSample: (delayMs: number) => void
  readonly #delay = monitorEventLoopDelay({ resolution: RESOLUTION_MS })
  readonly #recentMs: number[] = Array(RECENT_SAMPLES).fill(0)
  #timer: Timer | undefined
  #activeMs = performance.eventLoopUtilization().active
  /** For how many more samples the loop is watched closely. */
  #closeSamples = 0

  /** Starts measuring at once. */
  constructor(onSample: (delayMs: number) => void) {
    this.#onSample = onSample
    this.#arm()
  }

  /** The median of the recent samples. One long pause does not raise it. */
  get usualMs(): number {
    return this.#recentMs.toSorted((a, b) => a - b)[RECENT_SAMPLES >> 1] ?? 0
  }

  stop(): void {
    this.#timer?.cancel()
    this.#delay.disable()
  }

  #arm(): void {
    const dueAt = Math.round((coarseTimers.now() + SAMPLE_MS) / COARSE_MS) * COARSE_MS
    this.#timer = coarseTimers.after(dueAt - coarseTimers.now(), () => {
      this.#arm()
      this.#sample(coarseTimers.now() - dueAt)
    })
  }

  #sample(lateMs: number): void {
    const isClose = this.#closeSamples > 0
    const delayMs = isClose ? this.#delay.max / 1e6 - RESOLUTION_MS : lateMs
    if (isClose) this.#delay.reset()
    const { active } = performance.eventLoopUtilization()
    const isLoaded = Math.max(delayMs, active - this.#activeMs) >= 2 * RESOLUTION_MS
    this.#activeMs = active
    this.#closeSamples = isLoaded ? CALM_SAMPLES : Math.max(0, this.#closeSamples - 1)
    if (isLoaded && !isClose) this.#delay.enable()
    if (isClose && this.#closeSamples === 0) this.#delay.disable()
    this.#recentMs.shift()
    this.#recentMs.push(delayMs)
    this.#onSample(delayMs)
  }
}
