import { monitorEventLoopDelay } from 'node:perf_hooks'

const SAMPLE_MS = 1000
const RECENT_SAMPLES = 15
/** A delay is seen up to this much too short. A finer resolution would wake an idle agent more often than all its messages do. */
const RESOLUTION_MS = 50

/** Reports once a second the longest delay of the event loop in ms. A slow node must not blame others. */
export class EventLoopDelay {
  readonly #delay = monitorEventLoopDelay({ resolution: RESOLUTION_MS })
  #recentMs: readonly number[] = Array(RECENT_SAMPLES).fill(0)
  readonly #timer: NodeJS.Timeout

  /** Starts measuring at once. */
  constructor(onSample: (delayMs: number) => void) {
    this.#delay.enable()
    this.#timer = setInterval(() => {
      const delayMs = this.#delay.max / 1e6 - RESOLUTION_MS
      this.#delay.reset()
      this.#recentMs = [...this.#recentMs.slice(1), delayMs]
      onSample(delayMs)
    }, SAMPLE_MS)
  }

  /** The median of the recent samples. One long pause does not raise it. */
  get usualMs(): number {
    return this.#recentMs.toSorted((a, b) => a - b)[RECENT_SAMPLES >> 1] ?? 0
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#delay.disable()
  }
}
