import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import t from 'tap'
import { cacheFileOf, HashCache } from '../../../../../agent/features/sources/push/hash-cache.ts'
import { scan } from '../../../../../agent/features/sources/push/scan.ts'
import { type FileToPush, walk } from '../../../../../agent/features/sources/push/walk.ts'
import { hashOf } from '../../../../../providers/sources/manifest.ts'
import { safety } from '../../../../safety.ts'
import { folderWith } from './folder.ts'

const NOW_MS = 1_700_000_000_000
const fileAt = (path: string, more: Partial<FileToPush> = {}): FileToPush => {
  return { path, size: 3, mtimeMs: 1000.25, ctimeMs: 2000.5, ino: 7, isExecutable: false, ...more }
}
const hashFor = (text: string): string => hashOf(Buffer.from(text))
const FILES = ['a', 'b/ü', 'c'].map((path) => fileAt(path))
const HASHES = FILES.map(({ path }) => hashFor(path))

function saved(file: string, files: readonly FileToPush[] = FILES): HashCache {
  new HashCache(file).save(files, HASHES, NOW_MS)
  return new HashCache(file)
}

void t.test('it knows a file only with the same path, size, times and inode', async (t) => {
  const cache = saved(`${folderWith(t)}/new/cache`)
  t.strictSame(
    FILES.map((file) => cache.get(file)),
    HASHES,
  )
  t.strictSame(
    FILES.toReversed().map((file) => cache.get(file)),
    HASHES.toReversed(),
  )
  for (const other of [{ size: 4 }, { mtimeMs: 1000.251 }, { ctimeMs: 2000.501 }, { ino: 8 }, { path: 'd' }])
    t.equal(cache.get(fileAt('a', other)), undefined, safety(JSON.stringify(other)))
})

void t.test('a file that was written just before it was read is read again', async (t) => {
  const files = [
    fileAt('a', { ctimeMs: NOW_MS - 1999 }),
    fileAt('b', { mtimeMs: NOW_MS - 1999 }),
    fileAt('c', { ctimeMs: NOW_MS - 2001 }),
  ]
  const cache = saved(`${folderWith(t)}/cache`, files)
  t.strictSame(
    files.map((file) => cache.get(file)),
    [undefined, undefined, HASHES[2]],
    safety('only the settled one'),
  )
})

void t.test('a cache that is cut or has any byte changed knows nothing', async (t) => {
  const file = `${folderWith(t)}/cache`
  saved(file)
  const whole = readFileSync(file)
  const damaged = [...whole.entries()].flatMap(([at, byte]) => [
    whole.subarray(0, at),
    whole.with(at, byte ^ 1),
  ])
  const believed = damaged.filter((content) => {
    writeFileSync(file, content)
    const cache = new HashCache(file)
    return FILES.some((each) => cache.get(each) !== undefined)
  })
  t.strictSame(believed, [], safety('none is believed'))
  t.equal(saved(file).get(fileAt('a')), HASHES[0], 'the next push mends it')
})

void t.test('a cache that cannot be written is no error, and old ones are removed', async (t) => {
  const folder = folderWith(t, { file: '' })
  t.equal(saved(`${folder}/file/cache`).get(fileAt('a')), undefined)
  for (let i = 0; i < 70; i++) saved(`${folder}/many/${i}`)
  t.equal(readdirSync(`${folder}/many`).length, 64)
})

void t.test('each folder has a file in the cache folder of the user', async (t) => {
  t.match(cacheFileOf('/a', { HOME: '/h', XDG_CACHE_HOME: '/x' }), /^\/x\/constellation\/push\/\w+$/)
  t.match(cacheFileOf('/a', { HOME: '/h', XDG_CACHE_HOME: 'relative' }), /^\/h\/\.cache\/constellation\//)
  t.not(cacheFileOf('/a', { HOME: '/h' }), cacheFileOf('/b', { HOME: '/h' }))
  t.equal(cacheFileOf('/a', {}), null)
})

void t.test('a scan reads only what the cache does not know', async (t) => {
  const [top, file] = [folderWith(t, { a: 'one', b: 'two', c: '' }), `${folderWith(t)}/cache`]
  const scanned = () =>
    scan(
      top,
      walk(
        top,
        () => false,
        () => {},
      ),
      new HashCache(file),
      () => {},
    )
  const first = scanned()
  t.match(first, { filesRead: 3, hashes: ['one', 'two', ''].map(hashFor) })
  new HashCache(file).save(first.files, first.hashes, Date.now() + 60_000)
  writeFileSync(`${top}/b`, 'other')
  t.match(scanned(), { filesRead: 1, hashes: ['one', 'other', ''].map(hashFor) })
})
