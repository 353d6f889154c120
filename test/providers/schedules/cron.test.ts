import t from 'tap'
import { cronProblem, timeAfter, timeUpTo } from '../../../providers/schedules/cron.ts'

const START_MS = Date.parse('2030-01-01T00:00Z')

t.test('both day fields must match if one begins with *, and otherwise either', async (t) => {
  for (const [cron, days] of Object.entries({
    '0 5 1-7 * */7': '01-06 02-03 03-03',
    '0 5 */2 * fri': '01-11 01-25 02-01',
    '0 5 */10 * *': '01-01 01-11 01-21',
    '0 5 2 * fri': '01-02 01-04 01-11',
    '0 5 1-31/2 * fri': '01-01 01-03 01-04',
    '@monthly': '02-01 03-01 04-01',
  })) {
    const times = { cron, timeZone: 'UTC' }
    const due: number[] = []
    while (due.length < 3) due.push(timeAfter(times, due.at(-1) ?? START_MS))
    t.equal(due.map((ms) => new Date(ms).toISOString().slice(5, 10)).join(' '), days, cron)
    t.equal(timeUpTo(times, due[2] - 1), due[1])
  }
})

t.test('a schedule of 0.7.0 whose day fields never meet still has its times', async (t) => {
  for (const cron of ['0 5 30 2 */7', '0 5 */31 * 1#2']) {
    t.equal(cronProblem(cron), null)
    t.ok(Number.isFinite(timeAfter({ cron, timeZone: 'UTC' }, START_MS)))
  }
  t.equal(cronProblem('0 5 30 2 *'), 'that day never comes')
})

t.test('a long name is told its short form', async (t) => {
  t.match(cronProblem('0 5 * * mon-Friday'), /three letters, such as "fri"/)
  t.match(cronProblem('0 5 1 sept *'), /three letters, such as "sep"/)
})
