import { hash, randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { crc32, deflateRawSync } from 'node:zlib'
import t from 'tap'
import type { UnpackTask } from '../../../../../providers/sources/origins/archive/selection.ts'
import { ZipOnDisk } from '../../../../../providers/sources/origins/archive/zip-file.ts'
import { safety } from '../../../../safety.ts'
import { mountSmallDisk } from '../../../../small-disk.ts'
import { failed, refused } from '../http/harness.ts'
import { flipped, needing, sh, unpacker } from './harness.ts'

interface Made {
  readonly name: string | Buffer
  readonly text?: string
  /** With one, the entry is from Unix; without, from Windows. */
  readonly mode?: number
  readonly method?: number
  readonly size?: number
  /** How many times the directory lists it. */
  readonly times?: number
}

/** A zip as other systems write it, or as none should. No name is marked as UTF-8. */
function zipOf(...entries: readonly Made[]): Buffer {
  const numbers = (widths: string, ...values: number[]) =>
    Buffer.concat(values.map((value, i) => Buffer.from(Uint32Array.of(value).buffer, 0, Number(widths[i]))))
  let files = Buffer.alloc(0)
  const directory: Buffer[] = []
  for (const { text = '', mode, method = 8, size = text.length, times = 1, ...entry } of entries) {
    const [name, data] = [Buffer.from(entry.name), deflateRawSync(text)]
    const common = numbers('222444422', 20, 0, method, 0, crc32(text), data.length, size, name.length, 0)
    const rest = numbers('22244', 0, 0, 0, (mode ?? 0) << 16, files.length)
    directory.push(
      ...Array(times).fill(
        Buffer.concat([numbers('42', 0x02014b50, mode ? 0x314 : 0x14), common, rest, name]),
      ),
    )
    files = Buffer.concat([files, numbers('4', 0x04034b50), common, name, data])
  }
  const listed = Buffer.concat(directory)
  return Buffer.concat([
    files,
    listed,
    numbers('4422442', 0x06054b50, 0, directory.length, directory.length, listed.length, files.length, 0),
  ])
}

t.test('what zip makes is unpacked', needing('zip'), async (t) => {
  const get = await unpacker(t)
  const folder = t.testdir({ site: { empty: {}, 'grüße.txt': 'hi', nothing: '', run: 'run' } })
  const large = randomBytes(400_000).toString('hex')
  writeFileSync(join(folder, 'site/large'), large)
  sh(folder, 'chmod 755 site/run; ln -s run site/link')
  const files = { empty: '/', 'grüße.txt': 'hi', large, link: '-> run', nothing: '', run: '*run' }
  for (const flag of ['', '-0', '-fz'])
    t.strictSame(
      await get('a.zip', sh(folder, `rm -f a.zip; zip -qry ${flag} a.zip site; cat a.zip`), { path: '*' }),
      files,
      flag,
    )
  // Some builds of zip 3.0 refuse to store a link with a data descriptor.
  const { link: _, ...withoutLink } = files
  const described = sh(folder, 'rm a.zip; zip -qry -fd a.zip site -x site/link; cat a.zip')
  t.strictSame(await get('a.zip', described, { path: '*' }), withoutLink, '-fd')
  await t.rejects(
    get('a.zip', sh(folder, 'zip -qP secret b.zip site/run; cat b.zip')),
    refused(/"site\/run" is encrypted/),
  )
  for (const flag of ['-0', '-6']) {
    const zip = sh(folder, `rm a.zip; zip -qj ${flag} a.zip site/large; cat a.zip`)
    await t.rejects(
      get('a.zip', flipped(zip, 200_000)),
      refused(/"large" is damaged/),
      safety(`damaged content with ${flag}`),
    )
    await t.rejects(get('a.zip', zip.subarray(0, -1)), refused(/"a.zip" is cut off/), safety('cut'))
    await t.rejects(
      get('a.zip', zip, { sha256: hash('sha256', '') }),
      refused(/has the SHA-256/),
      safety('sha256'),
    )
  }
})

t.test('zips in the manner of Windows and macOS are unpacked', async (t) => {
  const get = await unpacker(t)
  const windows = zipOf(
    { name: 'site\\empty\\' },
    { name: Buffer.from('site\\gr\x81n.txt', 'latin1'), text: 'a' },
  )
  t.strictSame(await get('a.zip', windows), { 'site/empty': '/', 'site/grün.txt': 'a' })
  const mac = zipOf(
    { name: 'site/grün', text: 'a', mode: 0o100644 },
    { name: '__MACOSX/site/._grün', text: 'b', mode: 0o100644 },
  )
  t.strictSame(await get('a.zip', mac), { 'site/grün': 'a' })
  t.strictSame(await get('a.zip', mac, { path: '*' }), { grün: 'a' })
})

t.test('bad entries are refused by name', async (t) => {
  const get = await unpacker(t)
  const cases: readonly (readonly [Made, RegExp])[] = [
    [{ name: '../x' }, /"..\/x" leads out/],
    [{ name: '..\\x' }, /leads out/],
    [{ name: '/x' }, /leads out/],
    [{ name: 'C:\\x' }, /leads out/],
    [{ name: 'l', text: '../x', mode: 0o120777 }, /"l" is a link to "..\/x", which leads out/],
    [{ name: 'l', text: 'x'.repeat(5000), mode: 0o120777 }, /"l" is a link to no valid path/],
    [{ name: 'pipe', mode: 0o010644 }, /"pipe" is a device, a pipe/],
    [{ name: 'ok' }, /"ok" occurs twice/],
    [{ name: 'x', method: 9 }, /"x" is compressed with method 9/],
    [{ name: 'short', text: 'abc', size: 4 }, /"short" is damaged/],
    [{ name: 'bomb', text: 'a'.repeat(2 ** 20), size: 10 }, /"bomb" is damaged/],
    [{ name: 'bomb', text: 'a'.repeat(2 ** 22), size: 100_000 }, /"bomb" is damaged/],
    [{ name: '__MACOSX/bomb', size: 2 ** 31 }, /bomb" takes "a.zip" beyond 64 MiB/],
    [{ name: 'x', text: randomBytes(5000).toString('hex'), times: 100 }, /its entries overlap/],
  ]
  for (const [entry, message] of cases)
    await t.rejects(get('a.zip', zipOf({ name: 'ok' }, entry)), refused(message), safety(message.source))
  await t.rejects(get('a.zip', zipOf()), refused(/is an archive without a file/))
})

t.test('no changed byte of a zip gives other content', async (t) => {
  const get = await unpacker(t)
  const zip = zipOf({ name: 'a', text: 'first file' }, { name: 'b', text: 'second' }, { name: 'c' })
  for (let at = 0; at < zip.length; at++) {
    const outcome = await get('a.zip', flipped(zip, at)).then(
      (files) => JSON.stringify(files),
      ({ code }) => code,
    )
    t.ok(
      ['{"a":"first file","b":"second","c":""}', 'SRC_REFUSED'].includes(outcome),
      safety(`byte ${at}: ${outcome}`),
    )
  }
})

t.test('a full disk is named, and its room is given back', async (t) => {
  const disk = mountSmallDisk(1)
  if (typeof disk === 'string') return t.pass('a full disk', { skip: disk })
  t.teardown(() => disk.remove())
  const job = { name: 'a.zip', folder: disk.path, bytesMax: 2 ** 30 } as UnpackTask
  await t.rejects(ZipOnDisk.of(Readable.from([Buffer.alloc(2 ** 21)]), job), failed(/the disk is full/))
  await using zip = await ZipOnDisk.of(Readable.from([Buffer.alloc(2 ** 19)]), job)
  t.equal(zip.bytes, 2 ** 19)
})
