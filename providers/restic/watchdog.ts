import { systemClock, type Timer } from '../../runtime/clock.ts'
import { failureOf } from './complaints.ts'
import { ResticError } from './errors.ts'

const PATIENCE_MS = { short: 22_000, long: 120_000 }
/** A run that has moved this much is worth waiting for through a short outage. */
const INVESTED_BYTES = 64 * 1024 * 1024
/** In a second, a restic that only waits and prints its status stays below these. */
const IDLE = { bytes: 4096, ticks: 5 }
const RETRY = /^(.*) returned error, retrying after/

/** Gives up on a target that hangs or keeps failing. restic itself would wait for ever, or retry for 15 minutes. */
export class TargetWatchdog {
  readonly #failed = new AbortController()
  readonly signal = this.#failed.signal
  readonly #isUrgent: boolean
  /** When each request has first failed. */
  readonly #failingSince = new Map<string, number>()
  #usage = { bytes: 0, ticks: 0 }
  #lastFailure: ResticError | null = null
  #timer: Timer | undefined

  constructor(isUrgent: boolean) {
    this.#isUrgent = isUrgent
  }

  get #patienceMs(): number {
    return this.#isUrgent || this.#usage.bytes < INVESTED_BYTES ? PATIENCE_MS.short : PATIENCE_MS.long
  }

  /** Starts the wait anew. */
  noteProgress(): void {
    this.suspend()
    const silence = `it has not answered for ${this.#patienceMs / 1000} s; check its host, its disk and the network`
    this.#timer = systemClock.after(this.#patienceMs, () =>
      this.#failed.abort(this.#lastFailure ?? new ResticError('RESTIC_AWAY', silence)),
    )
  }

  /** Takes, once a second, the bytes that restic has read and written so far, and its CPU time. */
  noteUsage(bytes: number, ticks: number): void {
    const isBusy = bytes - this.#usage.bytes > IDLE.bytes || ticks - this.#usage.ticks > IDLE.ticks
    this.#usage = { bytes, ticks }
    if (isBusy) this.noteProgress()
  }

  noteComplaint(line: string): void {
    const [, request] = RETRY.exec(line) ?? []
    if (request === undefined) return
    this.#lastFailure = failureOf([line])
    const since = this.#failingSince.get(request) ?? systemClock.now()
    this.#failingSince.set(request, since)
    // restic never starts ssh again.
    const isFinal =
      ['RESTIC_FULL', 'RESTIC_DENIED'].includes(this.#lastFailure.code) || /ssh command exited/.test(line)
    // The pauses between attempts double, so the next one would come too late.
    if (isFinal || systemClock.now() - since > this.#patienceMs / 2) this.#failed.abort(this.#lastFailure)
  }

  /** Stops waiting until the next progress. */
  suspend(): void {
    this.#timer?.cancel()
  }
}
