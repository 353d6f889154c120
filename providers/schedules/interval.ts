import type { ZonedTime } from './time-zone.ts'

/** The times `anchorMs + n * everyMs`, in milliseconds since 1970. */
export interface TaskSchedule {
  readonly everyMs: number
  readonly anchorMs: number
  /** With this, the intervals count on the wall clock, from this time on the day of `anchorMs`. */
  readonly at?: ZonedTime | undefined
}

const HOUR_MS = 3_600_000

/** Returns the first scheduled time after a moment. A time that a change of the clocks skips or repeats occurs once. */
export function scheduledAfter({ everyMs, anchorMs, at }: TaskSchedule, ms: number): number {
  const after = (firstMs: number, lastMs: number): number =>
    firstMs + (Math.floor((lastMs - firstMs) / everyMs) + 1) * everyMs
  // On the wall clock, a short interval would pause during the hour that is repeated.
  if (at === undefined || everyMs <= HOUR_MS) return after(anchorMs, ms)
  const first = wallClockAt(anchorMs, at).withPlainTime(at)
  const passedMs = first.until(wallClockAt(ms, at)).total('milliseconds')
  // A skipped time is made up for later, so the time before the one on the clock may still be ahead.
  for (let milliseconds = after(0, passedMs) - everyMs; ; milliseconds += everyMs) {
    const nextMs = first.add({ milliseconds }).toZonedDateTime(at.timeZone).epochMilliseconds
    if (nextMs > ms) return nextMs
  }
}

/** Returns the moment at which the clock shows this time on the day of `nowMs`. */
export function todayAt(at: ZonedTime, nowMs: number): number {
  return wallClockAt(nowMs, at).withPlainTime(at).toZonedDateTime(at.timeZone).epochMilliseconds
}

function wallClockAt(ms: number, { timeZone }: ZonedTime): Temporal.PlainDateTime {
  return Temporal.Instant.fromEpochMilliseconds(Math.floor(ms)).toZonedDateTimeISO(timeZone).toPlainDateTime()
}
