import { InvalidArgumentError } from 'commander'

const SECONDS: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3600, d: 86_400 }
const AMOUNT = /(\d{1,6}(?:\.\d+)?) ?(s(?:ec(?:ond)?s?)?|m(?:in(?:ute)?s?)?|h(?:ours?)?|d(?:ays?)?) ?/g
const AGE = new RegExp(`^(?:${AMOUNT.source})+(?:ago)?$`)
const TIME = /^(?:(\d{4}-\d\d-\d\d)[T ])?(\d\d?:\d\d)(:\d\d)?(\.\d+)? ?(Z|[+-]\d\d:?\d\d)?$/

/**
 * Parses `10m`, `2 hours ago`, `14:30`, `2026-01-31 14:30` or ISO 8601 into milliseconds since 1970. A time without a zone is local,
 * and one without a date is its last occurrence.
 * @throws InvalidArgumentError
 */
export function pastMoment(value: string, nowMs: number): number {
  const text = value.trim()
  if (AGE.test(text))
    return text
      .matchAll(AMOUNT)
      .reduce(
        (ms, [, count, unit = '']) => ms - Math.round(Number(count) * (SECONDS[unit.charAt(0)] ?? 0) * 1000),
        nowMs,
      )
  const [, date, minute = '', second, fraction, zone = ''] = TIME.exec(text) ?? []
  const on = (day: string): number =>
    Date.parse(`${day}T${minute.padStart(5, '0')}${second ?? ''}${fraction ?? ''}${zone}`)
  const days =
    date === undefined
      ? [1, 0, -1, -2].map((days) => new Date(nowMs + days * 86_400_000).toISOString().slice(0, 10))
      : [date]
  // `Date.parse` takes February 30 for a day in March.
  const moments = days
    .filter((day) => new Date(day).toJSON()?.startsWith(day))
    .map(on)
    .filter(Number.isFinite)
  if (moments.length === 0)
    throw new InvalidArgumentError(
      'It must be an age such as 10m, or a time such as 14:30, "2026-01-31 14:30" or 2026-01-31T14:30:00Z.',
    )
  const atMs = moments.find((each) => each <= nowMs)
  if (atMs === undefined)
    throw new InvalidArgumentError('That time is in the future. A time without a zone is local.')
  // The list of snapshots shows whole seconds, and a time copied from it must choose that snapshot.
  return second !== undefined && fraction === undefined ? atMs + 999 : atMs
}
