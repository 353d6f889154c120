import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import t, { type Test } from 'tap'
import { GRACE_MS } from '../../../../providers/sources/blobs.ts'
import { REVISIONS_MAX } from '../../../../providers/sources/source.ts'
import { COLLECT_MS, VANISHED_GRACE_MS } from '../../../../providers/sources/store/collector.ts'
import { FakeConsensus } from '../../../agent/http/fake-consensus.ts'
import { safety } from '../../../safety.ts'
import { mountSmallDisk } from '../../../small-disk.ts'
import { until } from '../../../until.ts'
import { bytesIn, Hosts, packsIn, type TestHost } from './hosts.ts'

const MIB = 2 ** 20

async function one(t: Test, dataDir?: string) {
  const hosts = new Hosts(t)
  return { hosts, n1: await hosts.add('n1', dataDir) }
}

/** Resolves when a collection has run to its end: a blob that nobody records has outlasted its grace, and has gone. */
async function collected(hosts: Hosts, host: TestHost): Promise<void> {
  hosts.clock.advance(1)
  const before = new Set(packsIn(host.folder()))
  await host.store({ bait: randomBytes(100) })
  const baits = packsIn(host.folder()).filter((path) => !before.has(path))
  await hosts.passUntil(() => !baits.some(existsSync), GRACE_MS / 4)
}

t.test('a host keeps the recorded revisions, and frees older ones within a minute', async (t) => {
  const { hosts, n1 } = await one(t)
  const shared = randomBytes(1000)
  const trees = Array.from({ length: REVISIONS_MAX + 3 }, () => ({ shared, own: randomBytes(50_000) }))
  const ids: string[] = []
  for (const files of trees) ids.push(await n1.push(files))
  hosts.clock.advance(COLLECT_MS + 1)
  await until(() => bytesIn(n1.folder()) < 520_000)
  await collected(hosts, n1)
  const held = await Promise.all(ids.map((id, i) => n1.holds(id, trees[i] ?? {})))
  t.same(
    held,
    [false, false, false, ...Array(REVISIONS_MAX).fill(true)],
    safety('a rollback finds its files'),
  )
})

t.test('an upload waits an hour for its record, and then leaves not even a folder', async (t) => {
  const { hosts, n1 } = await one(t)
  await n1.store({ a: 'one' })
  const begunAt = hosts.clock.now()
  await hosts.passUntil(() => !existsSync(n1.folder()), GRACE_MS / 10)
  t.ok(hosts.clock.now() - begunAt >= GRACE_MS, safety('not before'))
  t.ok(await n1.holds(await n1.push({ a: 'one' }), { a: 'one' }), 'the name can be used again')
})

t.test('an upload loses nothing when the clock of its host is set back', async (t) => {
  const { hosts, n1 } = await one(t)
  await n1.push({ a: 'one' })
  await n1.store({ bait: randomBytes(2 * MIB) })
  hosts.clock.advance(1)
  const writer = await n1.copies.blobs('site').writer()
  hosts.clock.wallAtStart -= GRACE_MS
  const { hash } = await writer.add([Buffer.from('two')])
  await writer.flush()
  await hosts.passUntil(() => bytesIn(n1.folder()) < MIB, GRACE_MS / 4)
  t.same(await n1.copies.blobs('site').missing([hash]), [])
})

t.test('a removed source frees its room at once, also on a host that was away', async (t) => {
  const { hosts, n1 } = await one(t)
  const n2 = await hosts.add('n2')
  const id = await n1.push({ a: randomBytes(2 * MIB) })
  await until(() => n2.current() === id)
  await n2.stop()
  hosts.clock.advance(1)
  await hosts.remove('site')
  await until(() => n1.current() === null && !existsSync(n1.folder()))
  await n2.start()
  await until(() => n2.current() === null && !existsSync(n2.folder()))
  await n1.push({ a: 'again' })
  await hosts.records.refresh({})
  t.equal(hosts.records.removals.values.size, 0, 'a new source of that name is not taken for removed')
})

t.test('only the last hundred removals are remembered', async (t) => {
  const hosts = new Hosts(t)
  for (let i = 0; i < 105; i++) await hosts.remove(`s${i}`)
  const { values } = hosts.records.removals
  t.same([values.size, values.has('s4'), values.has('s5')], [100, false, true])
})

for (const lacks of ['the source', 'the last revision'])
  t.test(`pushed files outlast a restore that lacks ${lacks} by a week, also across a restart`, async (t) => {
    const { hosts, n1 } = await one(t)
    const first = await n1.store({ a: 'one' })
    const early = await hosts.record('site', first, 'n1')
    const files = { a: randomBytes(100_000) }
    const id = await n1.push(files)
    hosts.clock.advance(1000)
    await hosts.restore('site', lacks === 'the source' ? null : early)
    await until(() => n1.current() === (lacks === 'the source' ? null : first.id))
    await collected(hosts, n1)
    await n1.stop()
    await n1.start()
    hosts.clock.advance(2 * GRACE_MS)
    await collected(hosts, n1)
    t.ok(await n1.holds(id, files), safety('the right archive can still be restored'))
    await hosts.passUntil(() => bytesIn(n1.folder()) < 100_000, VANISHED_GRACE_MS / 4)
  })

t.test('a host without a leader collects nothing', async (t) => {
  const { hosts, n1 } = await one(t)
  const first = await n1.push({ a: 'one' })
  await n1.push({ a: 'two' })
  await n1.stop()
  n1.replayed = new FakeConsensus()
  await n1.start()
  const begunAt = hosts.clock.now()
  await hosts.passUntil(() => hosts.clock.now() - begunAt > 3 * VANISHED_GRACE_MS, VANISHED_GRACE_MS / 8)
  t.ok(await n1.holds(first, { a: 'one' }), safety('a record that is not replayed yet costs nothing'))
})

const disk = mountSmallDisk(16)
t.test(
  'on a full disk an upload that was given up makes room for other sources',
  { skip: typeof disk === 'string' && disk },
  async (t) => {
    if (typeof disk === 'string') return
    t.teardown(() => disk.remove())
    const { hosts, n1 } = await one(t, disk.path)
    await n1.store({ large: randomBytes(10 * MIB) }, 'other')
    const n2 = await hosts.add('n2')
    const id = await n2.push({ large: randomBytes(5 * MIB) })
    t.match(await until(() => n1.error()), /^no room/)
    await hosts.passUntil(() => n1.current() === id, 1000)
    t.ok(hosts.clock.now() < GRACE_MS)
  },
)
