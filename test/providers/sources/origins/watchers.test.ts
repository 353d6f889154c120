import { once } from 'node:events'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import type { Test } from 'tap'
import { SourceError } from '../../../../providers/sources/errors.ts'
import { hashOf } from '../../../../providers/sources/manifest.ts'
import { watchOrigins } from '../../../../providers/sources/origins/watchers.ts'
import { SourceRecords } from '../../../../providers/sources/records.ts'
import { type Source, withRevision } from '../../../../providers/sources/source.ts'
import { Listeners } from '../../../../runtime/listeners.ts'
import { FakeConsensus } from '../../../agent/http/fake-consensus.ts'
import { silent } from '../../../consensus/cluster.ts'
import { FakeTimers } from '../../../fake-timers.ts'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'

const ORIGIN = {
  kind: 'http',
  url: 'http://one',
  unpack: 'auto',
  path: null,
  sha256: null,
  secret: null,
  user: null,
  ca: null,
} as const
const MINUTE = 60_000

/** The holder of the lease with the source `site`, over real records. A test changes `world`. */
async function holder(t: Test, first: Partial<Source> = {}) {
  const client = new FakeConsensus()
  client.addSession('holder')
  await client.propose({
    type: 'kv.txn',
    operations: [{ verb: 'lock', key: 'lease', session: 'holder', value: Buffer.from(''), flags: 0n }],
  })
  const records = new SourceRecords({ client, log: silent, keys: { backedUp: 'b/', transient: 't/' } })
  await records.start()
  const world = {
    files: { 'index.html': 'one' } as Record<string, string>,
    /** Runs when a fetch has handed over its files. */
    atEnd: async (_signal: AbortSignal): Promise<void> => {},
    /** The stamp that each fetch was given. */
    stamps: [] as (string | null)[],
    downloads: [] as string[],
    stored: new Set<string>(),
    copyError: null as string | null,
    /** Other hosts have the revision, but this one has no room for it. */
    isFull: false,
  }
  const changes = new Listeners()
  const add = async (content) => {
    const blob = await buffer(ReadableStream.from(content))
    world.stored.add(hashOf(blob))
    return { hash: hashOf(blob), bytes: blob.length }
  }
  const copies = {
    blobs: () => ({
      missing: async (hashes) => hashes,
      writer: async () => ({ add, flush: async () => {}, close: async () => {} }),
    }),
    async obtain(_name, id) {
      if (world.isFull) throw new SourceError('SRC_FAILED', 'no room')
      if (!world.stored.has(id)) throw new SourceError('SRC_NOT_FOUND', 'no host has it')
      world.copyError = null
    },
    current: () => null,
    report: () => ({ error: world.copyError }),
    onChange: (listener) => changes.add(listener),
  }
  const fetcher = async ({ stamp, tree, signal }) => {
    world.stamps.push(stamp)
    const now = JSON.stringify(world.files)
    if (stamp === now) return null
    for (const [path, version] of Object.entries(world.files)) {
      const file = { path, version, isExecutable: false }
      if (tree.reuse(file)) continue
      world.downloads.push(path)
      await tree.file(file, [Buffer.from(version)])
    }
    await world.atEnd(signal)
    return { stamp: now }
  }
  const clock = Object.assign(new FakeTimers(), { wall: () => clock.now() })
  const cache = mkdtempSync(join(tmpdir(), 'constellation-test-'))
  const lease = {
    name: 'files',
    fencingToken: 1,
    holds: () => true,
    guard: { verb: 'check-session', key: 'lease', session: 'holder' },
  }
  const change = (next: (old: Source) => Source | null) =>
    records.change('site', (old) => ({ source: next(old as Source) }), {})
  await change(() => ({
    name: 'site',
    origin: ORIGIN,
    everyMs: MINUTE,
    request: 'r1',
    fetched: null,
    revisions: [],
    ...first,
  }))
  const stop = new AbortController()
  const parts = {
    node: 'n1',
    lease,
    records,
    copies,
    fetcher,
    clock,
    log: silent,
    secret: () => null,
    bytesMax: () => 2 ** 20,
  }
  const running = watchOrigins(cache, parts as never, stop.signal)
  t.teardown(async () => {
    stop.abort()
    await running
    await records.stop()
    rmSync(cache, { recursive: true })
  })
  const source = () => records.sources.values.get('site') as Source
  /** Waits until so many fetches have ended and the next one has its time. Answers the pause. */
  const rested = async (fetches: number) => {
    await until(() => world.stamps.length === fetches && clock.pending().length === 1, {
      why: () => [`${fetches} fetches`, world.stamps],
    })
    return (clock.pending()[0] as number) - 1
  }
  const next = () => {
    const fetches = world.stamps.length + 1
    clock.advance(clock.pending()[0] as number)
    return rested(fetches)
  }
  const error = () => records.fetches.values.get('site')?.error
  return { client, records, world, changes, cache, clock, change, source, rested, next, error }
}

t.test('an origin is asked on schedule, and only a change is downloaded or written', async (t) => {
  const { client, world, source, rested, next } = await holder(t)
  t.equal(await rested(1), MINUTE)
  t.match(source().revisions, [{ files: 1, bytes: 3, cause: 'fetch', node: 'n1' }])
  const writes = client.proposals.length
  await next()
  t.same(world.stamps, [null, '{"index.html":"one"}'])
  t.equal(client.proposals.length, writes)
  world.files['new.html'] = 'two'
  await next()
  t.same(world.downloads, ['index.html', 'new.html'])
  t.match(source().revisions, [{ files: 1 }, { files: 2 }])
})

t.test('a request is answered at once, also one that comes during a fetch', async (t) => {
  const { records, world, change, source } = await holder(t, { everyMs: null })
  const answered = (request: string) =>
    until(() => records.fetches.values.get('site')?.request === request, { why: `${request} is answered` })
  await answered('r1')
  world.files = { a: 'two' }
  world.atEnd = async () => {
    world.atEnd = async () => {}
    world.files = { a: 'three' }
    await change((old) => ({ ...old, request: 'r3' }))
  }
  await change((old) => ({ ...old, request: 'r2' }))
  await answered('r3')
  await until(() => source().revisions.at(-1)?.bytes === 5, { why: 'the newest is recorded' })
  t.equal(world.stamps.length, 3)
})

t.test('a fetch that fails records nothing but its error, and the next one goes on from there', async (t) => {
  const { world, source, rested, next, error } = await holder(t)
  await rested(1)
  world.files = { big: 'two' }
  world.atEnd = () => Promise.reject(new SourceError('SRC_FAILED', 'it was cut'))
  t.same([await next(), await next(), await next()], [1000, 2000, 4000])
  t.equal(error(), 'it was cut')
  t.equal(source().revisions.length, 1, safety('half a fetch is no revision'))
  world.atEnd = async () => {}
  t.equal(await next(), MINUTE)
  t.same([error(), source().revisions.length, world.downloads], [null, 2, ['index.html', 'big']])
  for (const [files, message] of [
    [{ '../x': 'x' }, /"\.\.\/x" leads out/],
    [{ a: 'x'.repeat(2 ** 19), b: 'y'.repeat(2 ** 19), c: 'z' }, /"c" takes the files beyond 1 MiB/],
  ] as const) {
    world.files = files
    t.equal(await next(), MINUTE)
    t.match(error(), message)
  }
  t.equal(source().revisions.length, 2)
})

t.test('a rollback stays until the origin has other files', async (t) => {
  const { world, change, source, rested, next } = await holder(t)
  await rested(1)
  world.files = { a: 'second' }
  await next()
  await change((old) =>
    withRevision(
      { ...old, fetched: { id: old.fetched?.id ?? '', stamp: 'other' } },
      old.revisions[0] as never,
    ),
  )
  await rested(2)
  await next()
  t.equal(source().revisions.at(-1)?.bytes, 3)
  world.files = { a: 'the third' }
  await next()
  t.equal(source().revisions.at(-1)?.bytes, 9)
})

t.test('a revision that no host has is fetched again in full', async (t) => {
  const { world, changes, source, rested, next } = await holder(t)
  await rested(1)
  world.stored.clear()
  world.copyError = 'no host has it'
  changes.notify()
  await rested(1)
  await next()
  await until(() => world.stored.has(source().revisions[0]?.id ?? ''), { why: 'it is there again' })
  t.same(world.stamps, [null, null])
  t.equal(source().revisions.length, 1)
})

t.test('a holder that cannot copy what others have asks the origin no sooner', async (t) => {
  for (const everyMs of [MINUTE, null]) {
    const { world, changes, clock, error } = await holder(t, { everyMs })
    await until(() => error() === null, { why: 'the first fetch is recorded' })
    Object.assign(world, { isFull: true, copyError: 'no room' })
    changes.notify()
    for (let look = 0; look < 5; look++)
      clock.advance(await until(() => clock.pending().find((ms) => ms < MINUTE / 2), { why: 'it rests' }))
    await until(() => clock.pending().length === 1, { why: 'it rests' })
    t.equal(world.stamps.length, 1)
  }
})

t.test('a fetch ends with its origin, and leaves no cache', async (t) => {
  const { world, cache, clock, change, source, rested } = await holder(t)
  await rested(1)
  world.files = { old: 'never recorded' }
  world.atEnd = async (signal) => {
    world.atEnd = async () => {}
    world.files = { a: 'other' }
    const aborted = once(signal, 'abort')
    await change((old) => ({
      ...old,
      origin: { ...ORIGIN, url: 'http://two' },
      fetched: null,
      request: 'r2',
    }))
    await aborted
  }
  clock.advance(MINUTE + 1)
  await until(() => source().revisions.length === 2, { why: 'the new origin is recorded' })
  t.match(source().revisions, [{ bytes: 3 }, { bytes: 5 }])
  await change(() => null)
  await until(() => readdirSync(cache).length === 0, { why: 'the cache is gone' })
})

t.test('a former holder records nothing', async (t) => {
  const { client, world, source, rested, next } = await holder(t)
  await rested(1)
  world.files = { a: 'late' }
  world.atEnd = async () => void (await client.propose({ type: 'kv.delete', key: 'lease' }))
  await next()
  t.equal(source().revisions.length, 1, safety('the lease fences a fetch'))
})

t.test('a missing secret is named, and nothing is asked without it', async (t) => {
  const { world, error } = await holder(t, { origin: { ...ORIGIN, secret: 'token' } })
  t.match(await until(error, { why: 'it fails' }), /the secret "token" is missing/)
  t.same(world.stamps, [])
})
