import { localTime } from '../../../runtime/local-time.ts'
import type { NotifyPolicy } from '../options.ts'

/** Whether this moment lies in the quiet hours, which may span midnight. */
export function isQuiet(policy: Pick<NotifyPolicy, 'timeZone' | 'quietHours'>, wallMs: number): boolean {
  const [from = '', to] = policy.quietHours.split('-')
  if (to === undefined) return false
  const [, time = ''] = localTime(policy, wallMs).split(' ')
  return from < to ? time >= from && time < to : time >= from || time < to
}
