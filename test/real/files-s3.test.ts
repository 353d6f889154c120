// @long
import { randomBytes } from 'node:crypto'
import { gzipSync } from 'node:zlib'
import t from 'tap'
import type { KnownFiles } from '../../providers/sources/origins/tree.ts'
import { fromS3, refused } from '../providers/sources/origins/http/harness.ts'
import { S3Server, s3Unavailable } from './files/s3-server.ts'

t.setTimeout(180_000)

t.test('a source in SeaweedFS', { skip: s3Unavailable(), timeout: 180_000 }, async (t) => {
  const server = await S3Server.start(['private', 'public'])
  t.teardown(() => server.stop())
  const keys = { user: server.accessKey, value: `${server.secretKey}\n` }
  const get = (url: string, more: Parameters<typeof fromS3>[2] = {}) =>
    fromS3(server.endpoint, url, { ...keys, ...more })

  await t.test('odd keys are signed and listed', async (t) => {
    const files = {
      'a b+c&d=e.txt': '1',
      "ü/日本 (1)*'!~": '2',
      '100%25 <x>?#': '3',
      nothing: '',
      large: randomBytes(5 * 2 ** 20).toString('hex'),
    }
    for (const [path, text] of Object.entries(files)) await server.put('private', `my site+/${path}`, text)
    await server.put('private', 'my site+/empty/', '')
    await server.put('private', 'my site+old/x', 'x')
    const { large, ...others } = (await get('s3://private/my site+'))?.files ?? {}
    const { large: expected, ...small } = files
    t.ok(large === expected)
    t.strictSame(others, { ...small, empty: '/' })
  })

  await t.test('an object with a Content-Encoding arrives as it is stored', async (t) => {
    await server.put('private', 'encoded/a.js', gzipSync('a'), { 'content-encoding': 'gzip' })
    t.strictSame((await get('s3://private/encoded'))?.files, { 'a.js': gzipSync('a').toString('latin1') })
  })

  await t.test('of more than a page, only what has changed is downloaded', async (t) => {
    const paths = Array.from({ length: 1050 }, (_, i) => `${i % 7}/${i}`)
    for (let at = 0; at < paths.length; at += 10)
      await Promise.all(paths.slice(at, at + 10).map((path) => server.put('private', `many/${path}`, path)))
    const known: KnownFiles = new Map()
    const first = await get('s3://private/many/', { known })
    t.strictSame(first?.files, Object.fromEntries(paths.map((path) => [path, path])))
    const stamp = first?.stamp ?? null
    t.equal(await get('s3://private/many/', { known, stamp }), null)
    const before = new Map(known)
    await server.put('private', 'many/6/6', 'new')
    await server.delete('private', 'many/0/0')
    t.strictSame(
      (await get('s3://private/many/', { known, stamp }))?.files,
      Object.fromEntries(paths.slice(1).map((path) => [path, path === '6/6' ? 'new' : path])),
    )
    t.strictSame(
      [...known.keys()].filter((path) => known.get(path) !== before.get(path)),
      ['6/6'],
    )
  })

  await t.test('a public bucket needs no key', async (t) => {
    await server.put('public', 'a', 'a')
    t.strictSame((await fromS3(server.endpoint, 's3://public'))?.files, { a: 'a' })
  })

  await t.test('mistakes are named', async (t) => {
    await t.rejects(
      get('s3://private', { value: 'wrong' }),
      refused(/the secret "login" is not the secret key/),
    )
    await t.rejects(get('s3://private', { user: 'WRONG' }), refused(/does not know the access key/))
    await t.rejects(get('s3://privat'), refused(/there is no bucket "privat"/))
    await t.rejects(get('s3://private/typo'), refused(/has no file in the folder "typo\/"/))
    await t.rejects(
      fromS3(server.endpoint, 's3://private'),
      refused(/not everybody may list the bucket "private"/),
    )
  })
})
