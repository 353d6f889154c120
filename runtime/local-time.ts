/**
 * "2026-03-01 22:05 CET", for a text that may be read late or elsewhere. `timeZone` is an IANA name, or "local" for this host's.
 * @throws RangeError for an unknown zone
 */
export function localTime({ timeZone }: { readonly timeZone: string }, wallMs: number): string {
  const parts = new Intl.DateTimeFormat('en-GB', {
    ...(timeZone === 'local' ? {} : { timeZone }),
    year: 'numeric',
    month: '2-digit',
    day: '2-digit',
    hour: '2-digit',
    minute: '2-digit',
    hourCycle: 'h23',
    timeZoneName: 'short',
  }).formatToParts(wallMs)
  const { year, month, day, hour, minute, timeZoneName } = Object.fromEntries(
    parts.map(({ type, value }) => [type, value]),
  )
  return `${year}-${month}-${day} ${hour}:${minute} ${timeZoneName}`
}
