/* A log time is RFC 3339 in UTC with nine decimals, as Docker stamps its lines. It sorts as text. */

/** A time in milliseconds since 1970 as a log time. */
export function timeAt(ms: number): string {
  return new Date(ms).toISOString().replace('Z', '000000Z')
}

/** An RFC 3339 time as a log time; null if it is none. */
export function timeOf(text: string): string | null {
  const [, second, decimals = '', zone] =
    /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?(Z|[+-]\d\d:\d\d)$/.exec(text) ?? []
  const ms = Date.parse(`${second}${zone}`)
  if (!(ms >= 0)) return null
  return `${zone === 'Z' ? second : timeAt(ms).slice(0, 19)}.${decimals.padEnd(9, '0')}Z`
}

/** One nanosecond after a log time. */
export function after(time: string): string {
  const nanoseconds = Number(time.slice(20, 29)) + 1
  return nanoseconds < 1e9
    ? `${time.slice(0, 20)}${String(nanoseconds).padStart(9, '0')}Z`
    : timeAt(Date.parse(`${time.slice(0, 19)}Z`) + 1000)
}
