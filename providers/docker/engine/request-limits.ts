import { type Clock, systemClock } from '../../../runtime/clock.ts'
import { patientTimeout } from '../../../runtime/patience.ts'

/** For this long, a missed limit lengthens the following ones. */
const MISS_COUNTS_MS = 300_000

interface RequestLimitsCollaborators {
  readonly isOverloaded: () => boolean
  /** Sends a cheap request, whose answer is reported to `noteAnswer`. */
  readonly probe: () => void
  readonly clock?: Pick<Clock, 'now'>
}

/**
 * The time limits of the requests to one engine. On an overloaded host a request may go on while the engine answers other requests,
 * and for twice as long as the last one that was given up. So an engine that hangs is still noticed within the usual time.
 */
export class RequestLimits {
  /** When the engine has last answered or refused a request, by the monotonic clock. */
  #answeredAtMs = Number.NEGATIVE_INFINITY
  readonly #with: Required<RequestLimitsCollaborators>
  #miss = { periods: 0, atMs: Number.NEGATIVE_INFINITY }

  constructor(collaborators: RequestLimitsCollaborators) {
    this.#with = { clock: systemClock, ...collaborators }
  }

  noteAnswer(): void {
    this.#answeredAtMs = this.#with.clock.now()
  }

  /** Begins the limit of one request. Cancel it when the request has ended. */
  begin(usualMs: number): ReturnType<typeof patientTimeout> {
    if (!Number.isFinite(usualMs)) return { signal: new AbortController().signal, cancel: () => {} }
    const { isOverloaded, probe, clock } = this.#with
    const periodsMin = clock.now() - this.#miss.atMs < MISS_COUNTS_MS ? 2 * this.#miss.periods : 1
    const probing = setInterval(() => isOverloaded() && probe(), usualMs / 3).unref()
    const timeout = patientTimeout(usualMs, (periods) => {
      if (!isOverloaded()) return false
      if (periods < periodsMin || clock.now() - this.#answeredAtMs < usualMs) return true
      this.#miss = { periods, atMs: clock.now() }
      return false
    })
    const cancel = (): void => {
      clearInterval(probing)
      timeout.cancel()
    }
    return { signal: timeout.signal, cancel }
  }
}
