import { mkdir, readdir, readFile, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { pino } from 'pino'
import { Registry } from 'prom-client'
import t, { type Test } from 'tap'
import { readArchive, writeArchive } from '../../../../agent/cluster/snapshot/archive.ts'
import type { SavedArchive } from '../../../../agent/cluster/snapshot/backups.ts'
import { BackupMetrics } from '../../../../agent/cluster/snapshot/metrics.ts'
import {
  ClusterSnapshotSchedule,
  parseSnapshotFileName,
  snapshotFileName,
} from '../../../../agent/cluster/snapshot/schedule.ts'
import { backupFindings } from '../../../../agent/findings/rules/backups.ts'
import { noLeader } from '../../../../consensus/errors.ts'
import { TEST_KEY } from '../../../providers/sops/fixtures.ts'
import { leftoverOf } from '../../../runtime/leftover.ts'
import { folder, META, recordsOf } from './fixtures.ts'

const HOUR_MS = 3_600_000

/** A schedule of one hour that keeps two files, over a store of its own and a clock that stands still. */
async function scheduled(t: Test, given: { directory?: string; keep?: number; recipients?: string[] } = {}) {
  const directory = given.directory ?? join(await folder(t), 'sub', 'snapshots')
  const clock = {
    ms: 0,
    startWall: Date.UTC(2026, 10, 21),
    now: () => clock.ms,
    wall: () => clock.startWall + clock.ms,
  }
  const registry = new Registry()
  const lines: string[] = []
  const store = {
    index: 45,
    keys: ['a'],
    failure: null as Error | null,
    breakAfter: Number.POSITIVE_INFINITY,
    saves: 0,
    clusterId: 'ours',
    isStray: false,
  }
  const save = async (): Promise<SavedArchive> => {
    if (store.failure !== null) throw store.failure
    store.saves++
    const records = recordsOf(...store.keys)
    const { index, clusterId } = store
    const meta = {
      ...META,
      clusterId,
      index,
      modifyIndex: index,
      created: new Date(clock.wall()).toISOString(),
    }
    return {
      meta: { ...meta, keys: records.length },
      open: () => (store.breakAfter > 0 ? writeArchive(meta, records) : broken()),
      knownLeader: true,
      lastContactMs: 0,
    }
  }
  const options = {
    node: 'n1',
    everyMs: HOUR_MS,
    keep: given.keep ?? 2,
    directory,
    recipients: given.recipients ?? [],
  }
  const log = pino({ level: 'info' }, { write: (line: string) => void lines.push(line) })
  const metrics = new BackupMetrics(registry)
  const create = () =>
    new ClusterSnapshotSchedule(options, {
      backups: { save },
      isStray: () => store.isStray,
      log,
      metrics,
      clock,
    })
  const files = async () => (await readdir(directory).catch(() => [])).toSorted()
  const metric = async (name: string) => (await registry.getSingleMetric(name)?.get())?.values ?? []
  return { schedule: create(), create, clock, store, files, lines, metric, directory }
}

/** A disk that becomes full after the first bytes. */
function broken(): Readable {
  async function* bytes() {
    yield Buffer.alloc(100)
    throw Object.assign(new Error('ENOSPC: no space left on device, write'), { code: 'ENOSPC' })
  }
  return Readable.from(bytes(), { objectMode: false })
}

function isFailedSave(line: string): boolean {
  const { level, directory } = JSON.parse(line)
  return level === 40 && directory !== undefined
}

t.test('saves at once and then every hour, if a key changed, and keeps the newest', async (t) => {
  const { schedule, clock, store, files, directory, metric } = await scheduled(t)
  await schedule.check()
  t.same(await files(), ['constellation-n1-20261121T000000Z-45.tgz'])
  const path = join(directory, (await files())[0] ?? '')
  t.equal((await stat(path)).mode & 0o777, 0o600)
  t.equal((await stat(directory)).mode & 0o777, 0o700)
  t.equal((await readArchive(await readFile(path))).meta.keys, 1)
  await schedule.check()
  clock.ms += HOUR_MS - 1
  await schedule.check()
  t.equal(store.saves, 1, 'not before its time')
  clock.ms += 1
  await schedule.check()
  t.equal(store.saves, 2)
  t.equal((await files()).length, 1, 'nothing changed, no file')
  t.match(await metric('constellation_backup_last_success_timestamp_seconds'), [
    { value: clock.wall() / 1000 },
  ])
  for (const index of [50, 60, 70]) {
    clock.ms += HOUR_MS
    store.index = index
    await schedule.check()
  }
  t.same(await files(), [
    'constellation-n1-20261121T030000Z-60.tgz',
    'constellation-n1-20261121T040000Z-70.tgz',
  ])
  const runs = await metric('constellation_backup_runs_total')
  t.same(
    runs.map(({ labels, value }) => [labels.result, value]),
    [
      ['saved', 4],
      ['unchanged', 1],
    ],
  )
  t.match(await metric('constellation_backup_bytes'), [
    { value: (await stat(join(directory, 'constellation-n1-20261121T040000Z-70.tgz'))).size },
  ])
})

t.test('a host that has lost its data keeps the snapshots of its former cluster', async (t) => {
  const { schedule, clock, store, files } = await scheduled(t, { keep: 1 })
  const after = async (change: object) => {
    Object.assign(store, change)
    clock.ms += HOUR_MS
    await schedule.check()
    return (await files()).map((name) => parseSnapshotFileName('n1', name)?.index)
  }
  t.same(await after({}), [45])
  t.same(await after({ clusterId: 'new', index: 2 }), [45, 2])
  t.same(await after({ index: 3 }), [45, 3])
  t.same(await after({ isStray: true, index: 4 }), [45, 3], 'it saves none once it has met the others')
  t.same(await after({ isStray: false, clusterId: 'ours+1-0123abcd', index: 90 }), [3, 90])
})

t.test('a deleted key counts as a change', async (t) => {
  const { schedule, clock, store, files } = await scheduled(t)
  store.keys = ['a', 'b']
  await schedule.check()
  clock.ms += HOUR_MS
  store.keys = ['a']
  await schedule.check()
  t.equal((await files()).length, 2)
})

t.test('removes only what it made', async (t) => {
  const { schedule, create, clock, store, files, lines, directory } = await scheduled(t, { keep: 1 })
  await mkdir(directory, { recursive: true })
  const others = [
    'constellation-n1-20201121T000000Z-1.tgz.bak',
    'constellation-n1-old-20201121T000000Z-1.tgz',
    'constellation-n10-20201121T000000Z-1.tgz',
    'constellation-n2-20201121T000000Z-1.tgz',
    'keys.tgz',
    'keys.tgz.tmp',
    leftoverOf('keys.tgz'),
    'my-constellation-n1-20201121T000000Z-1.tgz',
  ]
  for (const name of others) await writeFile(join(directory, name), '')
  await mkdir(join(directory, 'constellation-n1-20201121T000000Z-2.tgz'))
  await writeFile(join(directory, 'constellation-n1-20201121T000000Z-1.tgz'), 'damaged')
  await writeFile(join(directory, 'constellation-n1-20201121T000000Z-3.tgz.tmp'), 'of a crash')
  await writeFile(join(directory, leftoverOf('constellation-n1-20201121T000000Z-4.tgz')), 'of a crash')
  await schedule.check()
  t.strictSame(lines.filter(isFailedSave), [])
  const expected = [...others, 'constellation-n1-20201121T000000Z-2.tgz']
  t.same(await files(), [...expected, 'constellation-n1-20261121T000000Z-45.tgz'].toSorted())
  // The clock is set back, so the file just made looks older than the one before.
  clock.startWall -= 24 * HOUR_MS
  store.index = 46
  const again = create()
  clock.ms += HOUR_MS
  await again.check()
  clock.ms += HOUR_MS
  await again.check()
  t.ok(
    (await files()).some((name) => name.endsWith('-46.tgz')),
    'the file just made stays',
  )
})

t.test('a restart neither repeats what is there nor puts the next one off', async (t) => {
  const { schedule, create, clock, store, files } = await scheduled(t)
  await schedule.check()
  clock.ms += HOUR_MS / 2
  const restarted = create()
  await restarted.check()
  t.equal(store.saves, 1)
  clock.ms += HOUR_MS / 2
  await restarted.check()
  t.equal(store.saves, 2)
  t.equal((await files()).length, 1, 'it knows from the file that nothing changed')
})

t.test('a failure is counted, leaves no file, and the next time goes on', async (t) => {
  const { schedule, clock, store, files, lines, metric } = await scheduled(t)
  store.failure = noLeader()
  await schedule.check()
  store.failure = null
  store.breakAfter = 0
  await schedule.check()
  t.equal(store.saves, 0, 'not at once')
  clock.ms += 60_000
  await schedule.check()
  t.equal(store.saves, 1)
  t.same(await files(), [], 'a full disk leaves nothing')
  t.equal(lines.filter(isFailedSave).length, 2)
  t.match(lines[1], /no space left/)
  store.breakAfter = Number.POSITIVE_INFINITY
  clock.ms += 60_000
  await schedule.check()
  t.equal((await files()).length, 1)
  const runs = await metric('constellation_backup_runs_total')
  t.same(
    runs.map(({ labels, value }) => [labels.result, value]),
    [
      ['failed', 2],
      ['saved', 1],
    ],
  )
})

t.test('a folder that cannot be made is a failure like any other', async (t) => {
  const base = await folder(t)
  await writeFile(join(base, 'file'), '')
  const { schedule, lines } = await scheduled(t, { directory: join(base, 'file', 'snapshots') })
  await schedule.check()
  t.ok(isFailedSave(lines[0] ?? '{}'))
})

t.test('a snapshot that fails or stays away is a finding until one is saved', async (t) => {
  const { schedule, create, clock, store } = await scheduled(t)
  const codes = (of = schedule) => backupFindings('n1', of.state()).map(({ code }) => code)
  const after = async (minutes: number, of = schedule) => {
    clock.ms += minutes * 60_000
    await of.check()
    return codes(of)
  }
  store.failure = noLeader()
  t.same([await after(0), await after(5), await after(1)], [[], [], ['backup-overdue']])
  store.failure = null
  store.breakAfter = 0
  t.same(await after(1), ['backup-failed'])
  store.breakAfter = 1
  t.same([await after(1), await after(59), await after(600)], [[], [], []], 'unchanged keys need no new file')
  t.same(await after(600, create()), [], 'nor after a restart')
  t.same(codes(), ['backup-overdue'], 'a schedule that hangs')
})

t.test('stop leaves no unfinished file and begins no other', async (t) => {
  const { schedule, store, files } = await scheduled(t)
  await schedule.start()
  const saving = schedule.check()
  await schedule.stop()
  await saving
  await schedule.check()
  t.ok(store.saves <= 1)
  t.notOk((await files()).some((name) => name.endsWith('.tmp')))
})

t.test('names of files', (t) => {
  const name = snapshotFileName('n-1.x', Date.UTC(2026, 10, 21, 3, 41, 7, 999), 45)
  t.equal(name, 'constellation-n-1.x-20261121T034107Z-45.tgz')
  t.same(parseSnapshotFileName('n-1.x', name), {
    name,
    createdMs: Date.UTC(2026, 10, 21, 3, 41, 7),
    index: 45,
  })
  for (const other of [name.replace('1121', '1341'), `${name}x`, `x${name}`, name.replace('Z', '')])
    t.equal(parseSnapshotFileName('n-1.x', other), null, other)
  t.equal(parseSnapshotFileName('n-1', name), null)
  t.end()
})

t.test('encrypted files are skipped and pruned like plain ones', async (t) => {
  const plain = await scheduled(t)
  await plain.schedule.check()
  const { directory } = plain
  const { schedule, create, clock, store, files } = await scheduled(t, {
    directory,
    recipients: [TEST_KEY.recipient],
  })
  const after = async (hours: number, running = schedule) => {
    clock.ms += hours * HOUR_MS
    await running.check()
    return (await files()).map((name) => name.replace(/^.*T(\d\d)\d+Z/, '$1'))
  }
  t.same(await after(0), ['00-45-ours.tgz.age', '00-45.tgz'], 'the first is due at once, without a change')
  t.match(String(await readFile(join(directory, (await files())[0]))), /^age-encryption/)
  store.index = 50
  await after(1)
  store.index = 60
  t.same(await after(1), ['01-50-ours.tgz.age', '02-60-ours.tgz.age'])
  t.same(await after(1), ['01-50-ours.tgz.age', '02-60-ours.tgz.age'], 'no key has changed')
  const restarted = create()
  t.same(await after(1, restarted), ['02-60-ours.tgz.age', '04-60-ours.tgz.age'], 'the recipients may be new')
  Object.assign(store, { clusterId: 'new+2-9c1f0a7e', index: 1 })
  for (; store.index < 4; store.index++) await after(1, restarted)
  t.same(
    await after(0, restarted),
    [
      '02-60-ours.tgz.age',
      '04-60-ours.tgz.age',
      '06-2-new+2-9c1f0a7e.tgz.age',
      '07-3-new+2-9c1f0a7e.tgz.age',
    ],
    'those of another cluster stay',
  )
})

t.test('a mistyped recipient is a finding, and saves no plain file', async (t) => {
  const { schedule, files } = await scheduled(t, { recipients: [TEST_KEY.recipient.replace(/.$/, 'q')] })
  await schedule.check()
  t.same(await files(), [])
  t.match(schedule.state().failure, /"age1\w+" is no public key of age/)
})
