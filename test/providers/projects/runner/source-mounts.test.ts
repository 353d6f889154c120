import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Test } from 'tap'
import { SourceMounts } from '../../../../providers/projects/runner/source-mounts.ts'
import type { Blobs } from '../../../../providers/sources/blobs.ts'
import { buildManifest, hashOf, type Manifest } from '../../../../providers/sources/manifest.ts'
import type { Revision, TargetReport } from '../../../../providers/sources/source.ts'
import { systemClock } from '../../../../runtime/clock.ts'
import { Listeners } from '../../../../runtime/listeners.ts'
import { silent } from '../../../consensus/cluster.ts'
import { MEMORY_DIR } from '../../../memory-dir.ts'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'

/** Real folders for the source `site`, which has the one file `page`. A test changes `world`. */
async function mountsIn(t: Test, root = join(mkdtempSync(join(MEMORY_DIR, 'mounts-')), 'mounts')) {
  const world = {
    current: null as Revision | null,
    newest: null as string | null,
    isFull: false,
    roomBytes: Infinity,
    wanted: new Set(['site']),
    /** The paths that containers mount, and how often the engine was asked for them. */
    mounted: [] as string[],
    listings: 0,
    report: null as TargetReport | null,
  }
  const [manifests, texts, listeners] = [
    new Map<string, Manifest>(),
    new Map<string, Buffer>(),
    new Listeners(),
  ]
  const read: Blobs['read'] = async function* (hashes) {
    if (world.isFull) throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' })
    for (const hash of hashes)
      yield { hash, bytes: texts.get(hash)?.length ?? 0, content: [texts.get(hash) as Buffer] }
  }
  const listContainers = async () => {
    world.listings++
    return world.mounted.map((Source) => ({ Mounts: [{ Source }] }))
  }
  const mounts = new SourceMounts(root, {
    copies: {
      current: () => world.current,
      manifest: async (_name, id) => manifests.get(id) as Manifest,
      blobs: () => ({ read }) as Blobs,
      report: () => ({ revision: null, progress: null, error: null }),
      onChange: (listener) => listeners.add(listener),
    },
    engine: { use: (signal, call) => call({ listContainers } as never, signal) },
    demandRoom: async (bytes) => (bytes > world.roomBytes ? Promise.reject(new Error('no room')) : undefined),
    targets: {
      set: (_source, report) => Object.assign(world, { report }),
      remove: () => Object.assign(world, { report: null }),
    },
    ...{ newestOf: () => world.newest, wanted: () => world.wanted, timers: systemClock, log: silent },
  })
  await mounts.start()
  t.teardown(async () => {
    await mounts.stop()
    rmSync(dirname(root), { recursive: true, force: true })
  })
  const page = () => readFileSync(join(root, 'site/current/page'), 'utf8')
  return {
    ...{ mounts, world, root, page },
    async arrive(text: string): Promise<void> {
      const [bytes, hash] = [Buffer.from(text), hashOf(Buffer.from(text))]
      const manifest = await buildManifest([
        { kind: 'file', path: 'page', hash, bytes: bytes.length, isExecutable: false },
      ])
      texts.set(hash, bytes)
      manifests.set(manifest.id, manifest)
      world.current = { id: manifest.id, at: new Date().toISOString() } as Revision
      world.newest = manifest.id
      listeners.notify()
    },
    /** `said` is the first thing that it waits for, and `seen` the page that a container would start on. */
    open(isRepair = false) {
      const { promise: said, resolve: tell } = Promise.withResolvers<string>()
      return {
        said,
        seen: mounts.open('site', { isRepair, tell, signal: new AbortController().signal }).then(page),
      }
    },
  }
}

t.test('a new copy waits for the newest revision, and one that ran before takes any', async (t) => {
  const { open, arrive, world, root } = await mountsIn(t)
  const first = open()
  t.equal(await first.said, 'waiting for the source "site": it has no files yet')
  await arrive('one')
  t.equal(await first.seen, 'one')
  t.equal(statSync(root).mode & 0o777, 0o700, safety('other users of the host cannot read it'))
  world.newest = 'on its way'
  t.equal(await open(true).seen, 'one')
  const second = open()
  await second.said
  await arrive('two')
  t.equal(await second.seen, 'two')
})

t.test('on a full disk the last release stays, and the folder says why', async (t) => {
  const { open, arrive, world, page } = await mountsIn(t)
  await arrive('one')
  await open().seen
  world.isFull = true
  await arrive('two')
  t.equal(await open().seen, 'one', safety('the last good release'))
  t.match(world.report?.error, /full|space/)
  world.isFull = false
  await until(() => page() === 'two' && world.report?.error === null)
  world.roomBytes = 4096
  await arrive('x'.repeat(4097))
  t.same([await open().seen, world.report?.error], ['two', 'no room'], 'also before the reserve is touched')
})

t.test('nothing starts on a folder whose link is gone, until it is written again', async (t) => {
  const { mounts, open, arrive, root, page, world } = await mountsIn(t)
  await arrive('one')
  await open().seen
  rmSync(join(root, 'site/current'))
  world.isFull = true
  await t.rejects(mounts.require('site'), { name: 'NotYet' }, safety('an empty folder'))
  world.isFull = false
  await until(() => page() === 'one')
})

t.test('a folder goes with its last container, also after a restart', async (t) => {
  const before = await mountsIn(t)
  await before.arrive('one')
  await before.open().seen
  await before.mounts.stop()
  mkdirSync(join(before.root, '.half-removed/releases'), { recursive: true })
  const { mounts, world, root, arrive, page } = await mountsIn(t, before.root)
  await until(() => !existsSync(join(root, '.half-removed')))
  Object.assign(world, { wanted: new Set(), mounted: [join(root, 'site')] })
  await until(() => {
    mounts.sweep()
    return world.listings > 1
  })
  await arrive('two')
  await until(() => page() === 'two')
  world.mounted = [join(root, 'site2')]
  mounts.sweep()
  await until(() => readdirSync(root).length === 0)
  t.equal(world.report, null)
})
