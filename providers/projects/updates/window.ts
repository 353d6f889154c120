import { type CronTimes, timeAfter, timeZoneNamed } from '../../schedules/cron.ts'
import { refused } from '../schedule/placement-change.ts'

/** The times at which an automatic update may begin. */
export interface UpdateWindow {
  /** Such as `sat,sun 03:00-05:00 Europe/Berlin`. It always names the zone. */
  readonly text: string
  readonly opens: CronTimes
  readonly closes: CronTimes
  readonly lengthMs: number
}

const DAYS = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat']
const DAY_RANGE = `(?:${DAYS.join('|')})(?:-(?:${DAYS.join('|')}))?`
const TIME = '(?:[01]?\\d|2[0-3]):[0-5]\\d'
const FORM = new RegExp(
  `^(?:(${DAY_RANGE}(?:,${DAY_RANGE})*) +)?(${TIME})-(${TIME}|24:00)(?: +(\\S+))?$`,
  'i',
)
const DAY_MINUTES = 24 * 60

/** Reads `[DAYS] HH:MM-HH:MM [ZONE]`. The days are those on which it opens. @throws ProjectError `PRJ_REFUSED` */
export function parseWindow(value: string): UpdateWindow {
  const [, given, from, to, zone = 'UTC'] = FORM.exec(value.trim()) ?? []
  if (from === undefined || to === undefined)
    throw refused('--auto-update needs a window such as 03:00-05:00 or "sat,sun 03:00-05:00 Europe/Berlin"')
  const [days, timeZone] = [given?.toLowerCase(), zone === 'UTC' ? zone : timeZoneNamed(zone)]
  if (timeZone === null)
    throw refused(`there is no time zone ${JSON.stringify(zone)}; write one such as Europe/Berlin`)
  const [first, last] = [minutesOf(from), minutesOf(to)]
  if (first === last) throw refused('the window of --auto-update is empty; the whole day is 00:00-24:00')
  const at = (minutes: number, weekdays = '*'): CronTimes => ({
    cron: `${minutes % 60} ${Math.floor(minutes / 60) % 24} * * ${weekdays}`,
    timeZone,
  })
  return {
    text: `${days ?? ''} ${from}-${to} ${timeZone}`.trim(),
    opens: at(first, days?.split(',').flatMap(weekdaysOf).join()),
    closes: at(last),
    lengthMs: (last - first + (last < first ? DAY_MINUTES : 0)) * 60_000,
  }
}

/** Tells whether a window is open. A change of the clocks may shorten it, but never extends it. */
export function isWindowOpen(window: string, nowMs: number): boolean {
  const { opens, closes, lengthMs } = parseWindow(window)
  const openedMs = timeAfter(opens, nowMs - lengthMs)
  return openedMs <= nowMs && nowMs < timeAfter(closes, openedMs)
}

function minutesOf(time: string): number {
  return Number.parseInt(time, 10) * 60 + Number(time.slice(-2))
}

/** Lists the days of a range, because cron has no range across the end of the week, such as `fri-mon`. */
function weekdaysOf(range: string): readonly number[] {
  const [first = 0, last = first] = range.split('-').map((day) => DAYS.indexOf(day))
  return Array.from({ length: ((last - first + 7) % 7) + 1 }, (_, offset) => (first + offset) % 7)
}
