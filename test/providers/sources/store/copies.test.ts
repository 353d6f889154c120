import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { hashOf } from '../../../../providers/sources/manifest.ts'
import { short } from '../../../../providers/sources/source.ts'
import { SUPERSEDE_MS, SUPERSEDED_MAX } from '../../../../providers/sources/store/source-copy.ts'
import { FakeConsensus } from '../../../agent/http/fake-consensus.ts'
import { safety } from '../../../safety.ts'
import { mountSmallDisk } from '../../../small-disk.ts'
import { until } from '../../../until.ts'
import { contentsOf, damage, type Files, Hosts, NEVER, packsIn, type TestHost } from './hosts.ts'

const MIB = 2 ** 20
const tree = (count: number, bytes: number): Files =>
  Object.fromEntries(Array.from({ length: count }, (_, i) => [`d${i % 7}/f${i}`, randomBytes(bytes)]))

async function two(t: Test) {
  const hosts = new Hosts(t)
  return { hosts, n1: await hosts.add('n1'), n2: await hosts.add('n2') }
}

t.test(
  'a revision reaches another host without any timer, and then only what has changed travels',
  async (t) => {
    const { n1, n2 } = await two(t)
    const files = { ...tree(2000, 1000), empty: '', twin: 'same', other: 'same', large: randomBytes(3 * MIB) }
    const first = await n1.push(files)
    await until(() => n2.current() === first)
    t.ok(await n2.holds(first, files))
    const before = n2.traffic.sum('bytesRead')
    t.ok(before > 5_000_000)

    const changed = { ...files, 'd3/f3': 'new' }
    const second = await n1.push(changed)
    await until(() => n2.current() === second)
    t.ok(await n2.holds(second, changed))
    t.ok(n2.traffic.sum('bytesRead') - before < 40_000, 'the root, one page and the file')
    t.same(n2.copies.report('site'), { revision: second, progress: null, error: null })
    t.same(
      await n2.copies.blobs('other').missing([second]),
      [second],
      safety('a source has no blob of another'),
    )
  },
)

t.test(
  'a host says that nobody has a revision, keeps the last, and goes on when the holder returns',
  async (t) => {
    const { hosts, n1, n2 } = await two(t)
    const older = await hosts.add('n3')
    older.acceptsSockets = false
    const first = await n1.push({ a: 'one' })
    await until(() => n2.current() === first)
    const manifest = await n1.store({ a: 'two' })
    await n1.stop()
    await hosts.record('site', manifest, 'n1')
    const message = `no host that answers has ${short(manifest.id)}; n1 had it`
    t.equal(await until(() => n2.error()), message)
    await t.rejects(n2.copies.obtain('site', manifest.id, NEVER), { code: 'SRC_NOT_FOUND', message })
    await t.rejects(n2.copies.manifest('site', manifest.id, NEVER), { code: 'SRC_NOT_FOUND' })
    t.equal(n2.current(), first)
    await n1.start()
    await until(() => n2.current() === manifest.id && n2.error() === null)
  },
)

for (const kind of ['cut', 'stall'] as const)
  t.test(`after a ${kind} a host keeps what has arrived, and gets the rest from another`, async (t) => {
    const { hosts, n1, n2 } = await two(t)
    const files = tree(100, 20_000)
    const id = await n1.push(files)
    await until(() => n2.current() === id)
    n1.fault = { kind, afterBytes: 1_000_000 }
    const late = await hosts.add('n3')
    if (kind === 'stall') {
      await until(() => (late.copies.report('site').progress?.bytes ?? 0) > 900_000)
      t.equal(late.copies.report('site').progress?.bytesInAll, 2_000_000)
      n1.become('failed')
    }
    await until(() => late.current() === id)
    t.ok(await late.holds(id, files))
    t.equal(Math.round(late.traffic.sum('bytesRead') / 200_000), 10)
  })

t.test('a host gives up a sender that lives but sends nothing', async (t) => {
  const hosts = new Hosts(t)
  const n1 = await hosts.add('n1')
  n1.fault = { kind: 'stall', afterBytes: 1 }
  await n1.push({ a: 'one' })
  hosts.stallMs = 50
  const n2 = await hosts.add('n2')
  t.match(await until(() => n2.error()), /^n1 could not send .*no byte has moved for 0.05 s/)
})

t.test('transfers that are cut again and again add up', async (t) => {
  const { hosts, n1, n2 } = await two(t)
  n1.fault = { kind: 'cut', afterBytes: 300_000 }
  const files = tree(50, 20_000)
  const id = await n1.push(files)
  t.match(await until(() => n2.error()), /^n1 could not send \w{7}: the transfer broke off/)
  t.equal(n2.current(), null, safety('half a revision is not given out'))
  await hosts.passUntil(() => n2.current() === id)
  t.ok(await n2.holds(id, files))
})

t.test('damage is not passed on, and is repaired from another host', async (t) => {
  const { hosts, n1, n2 } = await two(t)
  const files = { small: 'a small file', large: randomBytes(2 * MIB) }
  const id = await n1.push(files)
  await until(() => n2.current() === id)
  for (const content of [files.small, files.large.subarray(100, 200), '"small"', 'constellation files 1']) {
    damage(n1.folder(), content)
    const late = await hosts.add(`late${hosts.all.length}`)
    await hosts.passUntil(() => late.current() === id)
    t.ok(await late.holds(id, files), safety('the new host has the right bytes'))
    await hosts.passUntil(() => n1.holds(id, files))
  }
})

t.test('a revision that shares a damaged file with the current one is not taken for whole', async (t) => {
  const { hosts, n1, n2 } = await two(t)
  const files = { ...tree(1000, 10), 'a/shared': 'the shared file' }
  const first = await n1.push(files)
  await until(() => n2.current() === first)
  n1.acceptsSockets = false
  damage(n2.folder(), 'the shared file')
  await t.rejects(contentsOf(n2.copies.blobs('site'), [hashOf(Buffer.from('the shared file'))]))
  t.match(await until(() => n2.error()), /^no host that answers has/)
  const next = await n2.store({ ...files, 'a/shared': 'x', z: 'more' }, 'site', (entry) =>
    entry.path === 'a/shared' ? { ...entry, hash: hashOf(Buffer.from('the shared file')), bytes: 15 } : entry,
  )
  await t.rejects(
    n2.copies.obtain('site', next.id, NEVER),
    { code: 'SRC_NOT_FOUND' },
    safety('it lacks a file'),
  )
  n1.acceptsSockets = true
  await hosts.passUntil(() => n2.error() === null)
  t.ok(await n2.holds(first, files))
})

t.test('a restarted host serves its revision without a leader, and old state does not move it', async (t) => {
  const { hosts, n1, n2 } = await two(t)
  const first = await n1.push({ a: 'one' })
  await until(() => n2.current() === first)
  const replayed = new FakeConsensus()
  for (const { key, value } of hosts.client.kvList('b/'))
    await replayed.propose({ type: 'kv.set', key, value, flags: 0n })
  const second = await n1.push({ a: 'two' })
  await until(() => n2.current() === second)
  for (const state of [new FakeConsensus(), replayed]) {
    await n2.stop()
    n2.replayed = state
    await n2.start()
    t.equal(await until(() => n2.error()), 'no leader confirms which revision is the current one')
    t.ok(await n2.holds(second, { a: 'two' }))
  }
  t.same(n2.history, [first, second], safety('it never goes back'))

  await n2.stop()
  n2.replayed = null
  writeFileSync(join(n2.folder(), 'current.json'), '{"current": 5')
  await n2.start()
  await until(() => n2.current() === second)
  t.equal(n2.traffic.sum('bytesRead'), 0, 'a garbled note costs no transfer')
})

t.test('a list of files that is too large, or lies about sizes, is refused', async (t) => {
  const { hosts, n1, n2 } = await two(t)
  const first = await n1.push({ a: randomBytes(MIB + 1) })
  await until(() => n2.current() === first)
  for (const bytes of [1, 1000]) {
    const { id } = await n1.store({ a: 'content' }, 'site', (entry) => ({ ...entry, bytes }))
    await t.rejects(n1.copies.obtain('site', id, NEVER), {
      code: 'SRC_REFUSED',
      message: '"a" has another size than the list of files says',
    })
    await t.rejects(n2.copies.obtain('site', id, NEVER), { message: /than the list of files says/ })
  }
  await t.rejects(n1.copies.obtain('site', hashOf(Buffer.from('content')), NEVER), {
    code: 'SRC_REFUSED',
    message: /garbled/,
  })
  await t.rejects(n1.copies.blobs('../up').writer(), { code: 'SRC_REFUSED' })

  const large = await n1.store(tree(3, MIB / 2))
  hosts.bytesMax = MIB
  await hosts.record('site', large, 'n1')
  t.match(
    await until(() => n2.error()),
    /has 2 MB, more than the 1 MiB that the setting files.size_max_mb allows/,
  )
  t.equal(n2.current(), first)
  hosts.bytesMax = 2 * MIB
  n2.copies.retry()
  await until(() => n2.current() === large.id)
})

t.test('a copy that hangs blocks no other source, and gives way to a newer revision', async (t) => {
  const { hosts, n1, n2 } = await two(t)
  n1.fault = { kind: 'stall', afterBytes: 2 * MIB }
  await n1.push({ large: randomBytes(6 * MIB) })
  await until(() => n1.stalled === 1)
  const other = await n1.push({ a: 'one' }, 'other')
  await until(() => n2.current('other') === other)
  const fixed = await n1.push({ small: 'now' })
  hosts.clock.advance(SUPERSEDE_MS + 1)
  await until(() => n2.current() === fixed)
  t.same(n2.history, [fixed])
  await until(() => packsIn(n2.folder()).every((path) => !path.endsWith('.tmp')))
})

t.test('under constant change a copy stops giving way', async (t) => {
  const { hosts, n1, n2 } = await two(t)
  n1.fault = { kind: 'stall', afterBytes: 100_000 }
  const large = randomBytes(2 * MIB)
  for (let i = 0; i <= SUPERSEDED_MAX; i++) {
    await n1.push({ large, count: String(i) })
    hosts.clock.advance(SUPERSEDE_MS + 1)
    await until(() => n1.stalled === i + 1)
  }
  n1.fault = null
  const last = await n1.push({ large, count: 'last' })
  hosts.clock.advance(SUPERSEDE_MS + 1)
  const other = await n1.push({ a: 'one' }, 'other')
  await until(() => n2.current('other') === other)
  t.equal(n1.askedBy.length, SUPERSEDED_MAX + 2, 'it has not begun again')
  n1.become('failed')
  n1.become('alive')
  await hosts.passUntil(() => n2.current() === last)
})

t.test('in a large cluster the hosts copy from each other', async (t) => {
  const hosts = new Hosts(t)
  for (let i = 0; i < 24; i++) await hosts.add(`n${i}`)
  const origin = hosts.all[5] as TestHost
  const id = await origin.push({ a: 'one' })
  await until(() => hosts.all.every((host) => host.current() === id))
  t.equal(origin.askedBy.length, 8)
})

t.test('a host sends one source to three at a time, and to the others afterwards', async (t) => {
  const hosts = new Hosts(t)
  const n1 = await hosts.add('n1')
  const large = randomBytes(24 * MIB)
  const id = await n1.push({ large })
  n1.fault = { kind: 'stall', afterBytes: 100_000 }
  const slow = [await hosts.add('n2'), await hosts.add('n3'), await hosts.add('n4')]
  await until(() => n1.stalled === 3)
  n1.fault = null
  const n5 = await hosts.add('n5')
  await t.rejects(n5.copies.obtain('site', id, NEVER), { code: 'SRC_BUSY' })
  t.equal(n5.error(), null, 'to wait is no error')
  for (const host of slow) await host.stop()
  await hosts.passUntil(() => n5.current() === id, 50)
})

const disk = mountSmallDisk(16)
t.test(
  'on a full disk the last revision stays, and the copy goes on when there is room',
  { skip: typeof disk === 'string' && disk },
  async (t) => {
    if (typeof disk === 'string') return
    t.teardown(() => disk.remove())
    const hosts = new Hosts(t)
    const [n1, n2] = [await hosts.add('n1'), await hosts.add('n2', disk.path)]
    const first = await n1.push({ a: 'one' })
    await until(() => n2.current() === first)
    await n1.push({ large: randomBytes(13 * MIB) })
    t.match(await until(() => n2.error()), /^no room in data_dir of n2: it needs 14 MB more/)
    t.ok(n2.traffic.sum('bytesRead') < 10_000, 'it knows before the transfer')
    disk.fill()
    const small = await n1.push({ a: 'two' })
    await until(() => n2.error()?.includes('needs 1 kB'))
    t.ok(n2.current() === first && (await n2.holds(first, { a: 'one' })), safety('the last revision stays'))
    disk.free()
    await hosts.passUntil(() => n2.current() === small && n2.error() === null)
  },
)
