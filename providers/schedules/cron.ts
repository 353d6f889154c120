import { Cron } from 'croner'
import { messageOf } from '../../runtime/errors.ts'

/** Times on the wall clock of a zone. A fixed time that a change of the clocks skips or repeats occurs once. */
export interface CronTimes {
  /** The five fields of a crontab, or a name such as `@daily`. */
  readonly cron: string
  /** A name of the IANA database, such as `Europe/Berlin`. */
  readonly timeZone: string
}

const CRON_CHARS_MAX = 200
const LONG_NAME = /(?<![@a-z])(sun|mon|tue|wed|thu|fri|sat|jan|feb|mar|apr|jun|jul|aug|sep|oct|nov|dec)[a-z]/

/** Says what is wrong with a cron expression; null if it is valid. */
export function cronProblem(cron: string): string | null {
  if (cron.length > CRON_CHARS_MAX || !/^(@[a-z]+|[\w*,/#-]+( [\w*,/#-]+){4})$/.test(cron))
    return 'it needs five fields: minute, hour, day, month and weekday'
  try {
    return timeAfter({ cron, timeZone: 'UTC' }, 0) === Infinity ? 'that day never comes' : null
  } catch (error) {
    const name = LONG_NAME.exec(cron.toLowerCase())?.[1]
    if (name !== undefined) return `weekdays and months have three letters, such as "${name}"`
    return messageOf(error)
      .replace(/^\w+: /, '')
      .replace(/\.( .*)?$/, '')
  }
}

/** Returns the first time after a moment, or Infinity. Both are milliseconds since 1970. */
export function timeAfter(times: CronTimes, ms: number): number {
  return parsed(times).nextRun(new Date(ms))?.getTime() ?? Infinity
}

/** Returns the last time that is not after a moment, or -Infinity. Both are milliseconds since 1970. */
export function timeUpTo(times: CronTimes, ms: number): number {
  const nextSecond = new Date((Math.floor(ms / 1000) + 1) * 1000)
  return parsed(times).previousRuns(1, nextSecond)[0]?.getTime() ?? -Infinity
}

/** In a crontab, the day and the weekday must both match if one of them begins with `*`. Otherwise either is enough. */
function needsBothDays(cron: string): boolean {
  const [, , day = '*', , weekday = '*'] = cron.split(' ')
  if (day === '*' || weekday === '*' || !(day.startsWith('*') || weekday.startsWith('*'))) return false
  // Release 0.7.0 always took either, so it has stored schedules whose fields never meet. Those keep their times.
  try {
    return parsed({ cron, timeZone: 'UTC' }, true).nextRun(new Date(0)) !== null
  } catch {
    // The library searches by recursion, and may run out of stack before it gives up.
    return false
  }
}

function parsed({ cron, timeZone }: CronTimes, domAndDow = needsBothDays(cron)): Cron {
  // Time zones load several megabytes of ICU's data, which UTC does not need.
  return new Cron(cron, {
    mode: '5-part',
    sloppyRanges: true,
    domAndDow,
    ...(timeZone === 'UTC' ? { utcOffset: 0 } : { timezone: timeZone }),
  })
}
