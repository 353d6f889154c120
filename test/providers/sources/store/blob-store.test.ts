import { randomBytes } from 'node:crypto'
import { existsSync, readdirSync, rmSync, statfsSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { hashOf } from '../../../../providers/sources/manifest.ts'
import { BlobStore } from '../../../../providers/sources/store/blob-store.ts'
import { StoreDisk } from '../../../../providers/sources/store/disk.ts'
import { silent } from '../../../consensus/cluster.ts'
import { safety } from '../../../safety.ts'
import { mountSmallDisk } from '../../../small-disk.ts'
import { bytesIn, contentsOf, damage, FakeClock, folderOf, NEVER, packsIn } from './hosts.ts'

const MIB = 2 ** 20

function scene(t: Test, dataDir = folderOf(t)) {
  const folder = join(dataDir, 'site')
  const clock = new FakeClock()
  const open = () =>
    new BlobStore(folder, {
      disk: new StoreDisk(dataDir, 'n1'),
      clock,
      log: silent,
      bytesMax: () => 64 * MIB,
    })
  const sweep = (store: BlobStore, hashes: readonly string[]) => {
    clock.advance(1)
    return store.sweep(
      { hashes: new Set(hashes), usedSince: clock.wall(), awaitedSince: Infinity, writtenUntil: 0 },
      NEVER,
    )
  }
  return { folder, clock, open, sweep, store: open() }
}

async function put(store: BlobStore, contents: readonly Buffer[]): Promise<string[]> {
  const writer = await store.writer()
  try {
    const stored = await Promise.all(
      contents.map((content) => writer.add([content.subarray(0, 700), content.subarray(700)])),
    )
    await writer.flush()
    return stored.map(({ hash }) => hash)
  } finally {
    await writer.close()
  }
}

const many = (count: number, bytes: number) => Array.from({ length: count }, () => randomBytes(bytes))
const hashesRead = async (store: BlobStore, hashes: readonly string[]) =>
  (await contentsOf(store, hashes)).map(hashOf)

t.test('blobs of all sizes come back in the order asked for, also after a restart', async (t) => {
  const { store, open, folder } = scene(t)
  t.same(await store.missing(['a', 'a']), ['a'])
  t.notOk(existsSync(folder), 'a question writes nothing')
  const contents = [
    ...[0, 1, MIB, MIB + 1, 2 * MIB, 5 * MIB + 3].map((bytes) => randomBytes(bytes)),
    ...many(5000, 40),
  ]
  const hashes = await put(store, contents)
  t.same(hashes, contents.map(hashOf))
  t.equal(packsIn(folder).length, 6, 'one pack for each large blob, and three for 5,003 small ones')
  const asked = [...hashes.toSorted(), ...hashes.slice(0, 9), ...hashes.slice(6, 9)]
  t.same(await hashesRead(open(), asked), asked)
  await t.rejects(contentsOf(store, [hashes[1] ?? '', hashOf(Buffer.from('other'))]), {
    code: 'SRC_NOT_FOUND',
  })
  const before = bytesIn(folder)
  await put(store, contents)
  t.equal(bytesIn(folder), before, 'a blob is stored once')
})

t.test('a content that is wrong, cut or too large leaves nothing', async (t) => {
  const { store, folder } = scene(t)
  const writer = await store.writer()
  function* cut(): Generator<Buffer> {
    yield randomBytes(3 * MIB)
    throw new Error('cut')
  }
  for (const bytes of [10, 2 * MIB])
    await t.rejects(writer.add([randomBytes(bytes)], '0'.repeat(64)), {
      code: 'SRC_FAILED',
      message: /has changed/,
    })
  await t.rejects(writer.add(cut()), { message: 'cut' })
  await t.rejects(writer.add([Buffer.alloc(65 * MIB)]), { code: 'SRC_REFUSED', message: /files.size_max_mb/ })
  await writer.flush()
  t.same(readdirSync(folder), [])
})

t.test('a start removes what a crash has left, and a pack that is cut short', async (t) => {
  const { store, open, folder } = scene(t)
  const [lost = '', kept = ''] = [...(await put(store, many(1, 100))), ...(await put(store, many(1, 100)))]
  truncateSync(join(folder, '1.pack'), 120)
  writeFileSync(join(folder, '3.pack.tmp'), 'half')
  writeFileSync(join(folder, '4.pack'), '')
  t.same(await open().missing([lost, kept]), [lost])
  t.same(readdirSync(folder), ['2.pack'])
})

for (const bytes of [100, 3 * MIB])
  t.test(`a damaged blob of ${bytes} bytes is dropped when read, and its new copy counts`, async (t) => {
    const { store, open, folder } = scene(t)
    const [bad, good] = many(2, bytes) as [Buffer, Buffer]
    const hashes = await put(store, [bad, good])
    damage(folder, bad.subarray(50, 80))
    let damages = 0
    store.damages.add(() => damages++)
    await t.rejects(
      contentsOf(store, hashes),
      { code: 'SRC_FAILED', message: /is damaged/ },
      safety('damage is never handed out'),
    )
    t.same([await store.missing(hashes), damages], [[hashOf(bad)], 1])
    await put(store, [bad])
    t.same(await hashesRead(open(), hashes), hashes)

    rmSync(folder, { recursive: true })
    await t.rejects(
      contentsOf(store, hashes),
      { message: /is damaged/ },
      'a folder that somebody has removed',
    )
    await put(store, [bad])
    t.same(await hashesRead(open(), [hashOf(bad)]), [hashOf(bad)])
  })

t.test('a sweep frees the room of unused blobs while the others are read', async (t) => {
  const { store, open, sweep, folder } = scene(t)
  const hashes = await put(store, [...many(3000, 3000), randomBytes(2 * MIB)])
  const kept = hashes.filter((_, i) => i % 3 === 1)
  let isSwept = false
  const reading = (async () => {
    while (!isSwept) await contentsOf(store, kept)
  })()
  await sweep(store, kept)
  isSwept = true
  await t.resolves(reading, safety('a blob that moves stays readable'))
  t.equal(Math.round(bytesIn(folder) / 1e6), 3)
  t.same(await hashesRead(open(), kept), kept)
  t.equal((await open().missing(hashes)).length, 2001)
})

t.test('a sweep joins the packs of many small changes', async (t) => {
  const { store, open, sweep, folder } = scene(t)
  const hashes: string[] = []
  for (let i = 0; i < 70; i++) hashes.push(...(await put(store, many(2, 100))))
  await sweep(store, hashes)
  t.equal(packsIn(folder).length, 1)
  t.same(await hashesRead(open(), hashes), hashes)
})

t.test('a sweep leaves what an open writer has added or was told to be here', async (t) => {
  const { store, sweep, clock } = scene(t)
  const [unused = '', asked = '', again = ''] = await put(
    store,
    ['a', 'b', 'c'].map((text) => Buffer.from(text)),
  )
  clock.advance(1)
  const writer = await store.writer()
  await store.missing([asked])
  await writer.add([Buffer.from('c')])
  const { hash } = await writer.add([Buffer.from('d')])
  await writer.flush()
  await sweep(store, [])
  t.same(await store.missing([unused, asked, again, hash]), [unused], safety('an upload loses nothing'))
  await writer.close()
  await sweep(store, [])
  t.ok(store.isEmpty)
})

const disk = mountSmallDisk(16)
t.test(
  'a write stops at the reserve of a small disk',
  { skip: typeof disk === 'string' && disk },
  async (t) => {
    if (typeof disk === 'string') return
    t.teardown(() => disk.remove())
    const { store, folder } = scene(t, disk.path)
    const free = () => statfsSync(disk.path).bavail * statfsSync(disk.path).bsize
    let freeMin = Infinity
    function* endless(): Generator<Buffer> {
      for (;;) {
        freeMin = Math.min(freeMin, free())
        yield randomBytes(MIB / 4)
      }
    }
    const writer = await store.writer()
    const noRoom = { code: 'SRC_FAILED', message: /^no room in data_dir of n1: it needs .* keeps 4 MB free/ }
    await t.rejects(writer.add(endless()), noRoom)
    t.same(readdirSync(folder), [])
    await t.rejects(put(store, many(130, 100_000)), noRoom)
    t.ok(Math.min(freeMin, free()) >= 4 * MIB, safety('the reserve stays free'))
  },
)
