import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { DeadlineFolder, SILENT_MS } from '../../../providers/guard/deadlines.ts'
import {
  DEADLINES_FILE,
  HEARTBEAT_ENDING,
  LEASE_LABEL,
  readDeadlines,
  writeRecord,
} from '../../../providers/guard/files.ts'
import { FakeTimers } from '../../fake-timers.ts'

const LEASE = 'project/shop'
const left = (stopInMs: number) => () => ({ stopInMs, killInMs: stopInMs + 2000 })

async function shared(t: Test) {
  const path = join(t.testdir(), 'guard/shared')
  const clock = new FakeTimers(100)
  const folder = new DeadlineFolder(path, clock)
  await folder.prepare('g')
  const file = join(path, DEADLINES_FILE)
  return {
    ...{ path, file, clock, folder },
    async beat(uptimeMs: number, bootId = 'b', problem: string | null = null) {
      await writeRecord(join(path, `g${HEARTBEAT_ENDING}`), { bootId, uptimeMs, problem })
      await folder.listen()
    },
    async written() {
      await folder.write()
      return (await readDeadlines(file))?.leases[LEASE]
    },
  }
}

t.test('deadlines are on the clock of the guard, and a heartbeat that is read late moves none', async (t) => {
  const { folder, clock, beat, written } = await shared(t)
  folder.set(LEASE, left(10_000), [])
  t.equal(await written(), undefined, 'none without a guard')
  await beat(50_000)
  clock.advance(3000)
  await beat(50_250)
  folder.set(LEASE, left(10_000), [])
  t.notOk(folder.covers(LEASE), 'not before it is written')
  t.match(await written(), { bootId: 'b', stopAtMs: 63_000, killAtMs: 65_000 })
  t.ok(folder.covers(LEASE))
  await beat(3_600_000)
  t.notOk(folder.covers(LEASE), 'a suspend counts')
  await beat(9000, 'next')
  folder.set(LEASE, left(10_000), [])
  t.match(await written(), { bootId: 'next', stopAtMs: 19_000 })
})

t.test('a process that stands still while it counts makes no deadline later', async (t) => {
  const { folder, clock, beat, written } = await shared(t)
  await beat(50_000)
  const stalled = () => {
    clock.stall(60_000)
    return left(10_000)()
  }
  folder.set(LEASE, stalled, [])
  t.match(await written(), { stopAtMs: 60_000 })
})

t.test('a guard is at work while its heartbeat changes and names no problem', async (t) => {
  const { folder, path, clock, beat } = await shared(t)
  await beat(1000)
  t.same([folder.isAtWork(), folder.isAtWork('g'), folder.isAtWork('other')], [true, true, false])
  const next = new DeadlineFolder(path, clock)
  await next.load()
  t.notOk(next.isAtWork(), 'the file may be from any time')
  clock.advance(SILENT_MS)
  await folder.listen()
  t.notOk(folder.isAtWork())
  await beat(7000, 'b', 'no socket')
  t.same([folder.isAtWork(), folder.problemOf('g')], [false, 'no socket'])
})

t.test(
  'the next run shortens the deadline of an absence, never prolongs it, and keeps it while a container runs',
  async (t) => {
    const { folder, path, file, clock, beat, written } = await shared(t)
    await beat(1000)
    folder.set(LEASE, left(30_000), [])
    await written()
    const next = new DeadlineFolder(path, clock)
    await next.load()
    next.shorten(LEASE, left(10_000))
    next.shorten(LEASE, left(20_000))
    await next.write()
    t.match(await readDeadlines(file), { leases: { [LEASE]: { stopAtMs: 11_000, killAtMs: 13_000 } } })
    next.sweep([])
    t.notOk(next.isEmpty, 'it has not passed')
    clock.advance(12_000)
    next.sweep([{ id: '1', name: 'shop', labels: { [LEASE_LABEL]: LEASE } }])
    t.notOk(next.isEmpty)
    next.sweep([])
    t.ok(next.isEmpty)
  },
)

t.test(
  'a changed byte is noticed, the rest of a longer file is not, and other users are kept out',
  async (t) => {
    const { folder, path, file, beat, written } = await shared(t)
    await beat(1000)
    folder.set(LEASE, left(10_000), [])
    await written()
    writeFileSync(file, readFileSync(file, 'utf8').replace('11000', '91000'))
    t.equal(await readDeadlines(file), null)
    folder.delete(LEASE)
    await folder.write()
    t.match(await readDeadlines(file), { leases: {} })
    t.equal(statSync(join(path, '..')).mode & 0o777, 0o700)
  },
)
