import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { DISK, plugDisk, withLedger } from './ledger.ts'
import { StoredBackups } from './stored.ts'

const MINUTE_MS = 60_000
const DAY_MS = 86_400_000

t.test('a schedule runs once for each time, and once for the times that a downtime has missed', async (t) => {
  await withLedger(1, async (ledger, [n1]) => {
    await ledger.open(n1)
    plugDisk(n1)
    await ledger.protect(DISK, '--every 1m --at 03:00 --verify-every never')
    const firstMs = Math.ceil(Date.now() / MINUTE_MS) * MINUTE_MS
    const reach = (minutes: number) => sleep(firstMs + minutes * MINUTE_MS - Date.now())
    await reach(1.7)
    await n1.host.must(['systemctl', 'stop', 'constellation'])
    await reach(3.05)
    await n1.host.must(['systemctl', 'start', 'constellation'])
    await reach(4.7)
    const minutes = (await new StoredBackups(n1.host, DISK).snapshots())
      .map(({ time }) => Math.floor((Date.parse(time) - firstMs) / MINUTE_MS))
      .filter((minute) => minute >= 0)
    t.strictSame(minutes, [0, 1, 3, 4], 'the minutes with a backup')
  })
})

t.test('old backups expire day by day, and a leap of the clock costs none', async (t) => {
  await withLedger(1, async (ledger, [n1], { beganMs }) => {
    await ledger.open(n1)
    plugDisk(n1)
    await ledger.protect(DISK, '--every 1d --keep 2d --verify-every never')
    const stored = new StoredBackups(n1.host, DISK)
    /** Sets the clock to a day, waits for its scheduled backup, and returns the days of all backups. */
    const backedUpOn = async (day: number): Promise<number[]> => {
      await ledger.note(`day ${day}`)
      const { lastOk } = await ledger.task()
      n1.host.skewClock(day * (DAY_MS + MINUTE_MS))
      await until(async () => (await ledger.task()).lastOk?.at !== lastOk?.at, {
        within: 120_000,
        why: `day ${day} has a backup`,
      })
      await ledger.settles()
      return (await stored.snapshots()).map(({ time }) => Math.floor((Date.parse(time) - beganMs) / DAY_MS))
    }
    t.strictSame(await backedUpOn(1), [0, 1])
    t.strictSame(await backedUpOn(2), [1, 2], 'the oldest expires')
    t.strictSame(await backedUpOn(400), [1, 2, 400], safety('a leap of the clock deletes nothing'))
    t.strictSame(await backedUpOn(3), [2, 3, 400], safety('a backup in the future takes no place'))
    t.strictSame(await stored.flaws([]), [], safety('the repository is whole and tidy'))
    await ledger.note('later')
    await ledger.must('restore')
    t.equal(await ledger.word(), 'day 3', safety('a restore passes over the backup in the future'))
  })
})
