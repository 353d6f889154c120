import type { NotifyPolicy } from '../options.ts'

/** "2026-03-01 22:05 CET". A notification may arrive late, so it names times and never says "now". */
export function localTime({ timeZone }: Pick<NotifyPolicy, 'timeZone'>, wallMs: number): string {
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

/** Whether this moment lies in the quiet hours, which may span midnight. */
export function isQuiet(policy: Pick<NotifyPolicy, 'timeZone' | 'quietHours'>, wallMs: number): boolean {
  const [from = '', to] = policy.quietHours.split('-')
  if (to === undefined) return false
  const [, time = ''] = localTime(policy, wallMs).split(' ')
  return from < to ? time >= from && time < to : time >= from || time < to
}
