import t from 'tap'
import { scheduledAfter, todayAt } from '../../../providers/schedules/interval.ts'

/** Returns the three times after `from`, in UTC, of a schedule for Berlin that is set up at that moment. */
function timesAfter(from: string, hours: number, hour: number, hasZone = true): string[] {
  let ms = Date.parse(`2027-${from}Z`)
  const at = { hour, minute: 30, timeZone: 'Europe/Berlin' }
  const schedule = { everyMs: hours * 3_600_000, anchorMs: todayAt(at, ms), ...(hasZone && { at }) }
  return [1, 2, 3].map(() => {
    ms = scheduledAfter(schedule, ms)
    return new Date(ms).toISOString().slice(5, 16)
  })
}

t.test('a time with a zone stays on its clock, and one without keeps its interval', async (t) => {
  t.same(timesAfter('03-27T00:00', 24, 4), ['03-27T03:30', '03-28T02:30', '03-29T02:30'])
  t.same(timesAfter('03-27T00:00', 24, 4, false), ['03-27T03:30', '03-28T03:30', '03-29T03:30'])
  t.same(timesAfter('10-25T00:00', 168, 4), ['10-25T02:30', '11-01T03:30', '11-08T03:30'])
  t.same(timesAfter('10-30T20:00', 6, 4), ['10-30T20:30', '10-31T03:30', '10-31T09:30'])
})

t.test('a time that the clocks skip or repeat occurs once', async (t) => {
  t.same(timesAfter('03-28T01:10', 24, 2), ['03-28T01:30', '03-29T00:30', '03-30T00:30'])
  t.same(timesAfter('10-30T00:00', 24, 2), ['10-30T00:30', '10-31T00:30', '11-01T01:30'])
})

t.test('an hourly schedule has no gap', async (t) => {
  t.same(timesAfter('10-31T00:00', 1, 2), ['10-31T00:30', '10-31T01:30', '10-31T02:30'])
})
