// @long
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, request } from 'node:http'
import { dirname, join } from 'node:path'
import t, { type Test } from 'tap'
import { ApiClient } from '../../agent/cli/api-client.ts'
import type { Blob } from '../../providers/sources/blobs.ts'
import type { SourceEntry } from '../../providers/sources/entry.ts'
import { hashOf, pageBlob, rootBlob } from '../../providers/sources/manifest.ts'
import { encodeBlobs } from '../../providers/sources/transfer/frames.ts'
import { runInProcess } from '../agent/cli/run.ts'
import { folderWith } from '../agent/features/sources/push/folder.ts'
import { safety } from '../safety.ts'
import { until } from '../until.ts'
import { Cluster } from './cluster.ts'

const MIB = 2 ** 20

void t.test('files push', { timeout: 180_000 }, async (t) => {
  const cluster = await Cluster.create(t)
  const socketOf = (node: string): string => join(cluster.folder, `${node}.sock`)
  await cluster.addFounders(['n1', 'n2', 'n3'], (node) => ({
    env: { CONSTELLATION_HTTP_SOCKET: socketOf(node), CONSTELLATION_FILES_SIZE_MAX_MB: '8' },
  }))
  await cluster.start()
  const env = { XDG_CACHE_HOME: join(cluster.folder, 'cache') }
  const files = (args: readonly string[], socket = socketOf('n1')) =>
    runInProcess(['files', ...args, '--http-addr', `unix://${socket}`], { env })
  const json = async (...args: string[]) => JSON.parse((await files([...args, '--json'])).out)
  const isKnown = async (name: string) => (await files(['list', name])).code === 0

  /** A socket that passes requests on to n1. `before` sees each path, and may answer after how many bytes to cut its body. */
  async function relay(t: Test, before: (path: string) => Promise<number | undefined>): Promise<string> {
    const server = createServer(async (incoming, response) => {
      const { method, url: path = '', headers } = incoming
      let left = (await before(path)) ?? Infinity
      const outgoing = request(
        { socketPath: socketOf('n1'), method, path, headers, agent: false },
        (answer) => answer.pipe(response.writeHead(answer.statusCode ?? 0, answer.headers)),
      )
      outgoing.on('error', () => response.destroy())
      for await (const chunk of incoming) {
        left -= chunk.length
        if (left < 0) return void outgoing.destroy(new Error('cut'))
        await new Promise((resolve) => outgoing.write(chunk, resolve))
      }
      outgoing.end()
    })
    const socket = join(folderWith(t), 'relay.sock')
    await once(server.listen(socket), 'listening')
    t.teardown(() => void server.close().closeAllConnections())
    return socket
  }

  await t.test('it creates the source, sends only what is new, and reaches every host', async (t) => {
    const large = randomBytes(3 * MIB)
    const folder = folderWith(t, {
      'a/one': '1',
      'a/same': '1',
      large,
      empty: '',
      'x.log': 'x',
      '.git/HEAD': 'x',
    })
    const push = ['push', 'site', folder, '--exclude', '*.log']
    t.match(await files([...push, '--dry-run']), {
      code: 0,
      out: /^added {4}a\/one\n.*Would push .* 4 added/s,
    })
    t.notOk(await isKnown('site'), 'a dry run creates nothing')
    const first = await json(...push)
    t.match(first.push, { source: 'added', files: 4, upload: { files: 3, bytes: 3 * MIB + 1 } })
    t.match(first, { result: 'done', text: /^3 of 3 hosts/ })
    t.match(await files(push), { code: 0, out: /^No change/ })
    t.equal((await json('list', 'site')).history.length, 1, 'the same files make no revision')
    writeFileSync(`${folder}/a/one`, '2')
    writeFileSync(`${folder}/moved`, large)
    rmSync(`${folder}/large`)
    t.match((await json(...push)).push, { added: 1, changed: 1, removed: 1, upload: { files: 1, bytes: 1 } })
  })

  await t.test('what would do harm, or is too large, is refused before any upload', async (t) => {
    const paths: string[] = []
    const socket = await relay(t, async (path) => void paths.push(path))
    const refused = async (name: string, folder: string, err: RegExp, ...flags: string[]) =>
      t.match(await files(['push', name, folder, ...flags], socket), { code: 1, err })
    await refused('site', folderWith(t, { 'only/folders/': '' }), /has no files.*--allow-empty/)
    await refused('site', folderWith(t, { a: '' }), /has no files but excluded ones/, '--exclude', '*')
    await refused('site', folderWith(t, { a: Buffer.alloc(8 * MIB + 1) }), /9 MiB.*files\.size_max_mb/)
    const origin = `http://127.0.0.1:${await cluster.freePort()}/file`
    await files(['add', 'fetched', origin, '--every', 'never', '--detach'])
    await refused('fetched', folderWith(t, { a: '' }), /fetches the source "fetched" from its origin/)
    t.match(paths, Array(4).fill(/\/push$/))
    t.match((await json('push', 'site', folderWith(t), '--allow-empty')).push, { files: 0, removed: 4 })
  })

  await t.test('an upload that breaks off records nothing, and keeps what has arrived', async (t) => {
    const folder = folderWith(t, { a: 'small', b: randomBytes(2 * MIB), c: 'tiny', d: randomBytes(4 * MIB) })
    const socket = await relay(t, async (path) => (path.endsWith('/blobs') ? 4 * MIB : undefined))
    t.match(await files(['push', 'broken', folder], socket), { code: 1, err: /broke off.*push again/ })
    t.notOk(await isKnown('broken'), safety('no revision'))
    await until(async () => (await json('push', 'broken', folder, '--dry-run')).push.upload.files === 1, {
      why: 'the agent has three files',
    })
    await cluster.agent('n1').kill()
    await cluster.heal()
    t.match(await json('push', 'broken', folder), { result: 'done', push: { upload: { bytes: 4 * MIB } } })
  })

  await t.test('a file that changes between its hash and its upload is named', async (t) => {
    const folder = folderWith(t, { a: 'one', b: 'two' })
    const socket = await relay(t, async (path) => {
      if (path.endsWith('/manifest')) writeFileSync(`${folder}/b`, 'other')
    })
    t.match(await files(['push', 'moving', folder], socket), {
      code: 1,
      err: /"b" has changed while it was read/,
    })
    t.notOk(await isKnown('moving'), safety('no revision'))
  })

  await t.test('a push that another overtakes sends its whole manifest', async (t) => {
    const [mine, theirs] = [folderWith(t, { a: 'mine' }), folderWith(t, { a: 'theirs' })]
    const { push } = await json('push', 'raced', mine)
    const socket = await relay(t, async (path) => {
      if (path.endsWith('/manifest')) await files(['push', 'raced', theirs], socketOf('n2'))
    })
    t.match(await files(['push', 'raced', mine], socket), { code: 0, out: /^changed {2}a\n/ })
    t.equal((await json('list', 'raced')).revision.id, push.id)
  })

  await t.test('the agent believes nothing that a client says', async (t) => {
    const api = new ApiClient(`unix://${socketOf('n3')}`, 'test')
    const blobOf = (content: Buffer, hash = hashOf(content)): Blob => ({
      hash,
      bytes: content.length,
      content: [content],
    })
    const fileOf = (path: string, { hash, bytes }: Blob) =>
      ({ kind: 'file', path, hash, bytes, isExecutable: false }) as const
    const pushOf = (...entries: SourceEntry[]) => {
      const page = blobOf(pageBlob({ entries }))
      const root = blobOf(rootBlob({ pages: [{ hash: page.hash, entries }] }))
      const send = async (step: string, ...blobs: Blob[]): Promise<string> => {
        const body = Buffer.concat(await Array.fromAsync(encodeBlobs(blobs)))
        const answer = await api.send(`/api/v1/files/lies/push/${root.hash}${step}`, {
          method: step ? 'PUT' : 'POST',
          body,
        })
        return `${answer.status} ${answer.body}`
      }
      return {
        offer: () => send('/manifest', root, page),
        upload: (...blobs: Blob[]) => send('/blobs', ...blobs),
        commit: () => send(''),
      }
    }
    const good = blobOf(Buffer.from('good'))
    t.match(await pushOf(fileOf('../x', good)).offer(), /^422 .*leads out/, safety('a path that leaves'))
    t.match(
      await pushOf({ kind: 'link', path: 'l', target: '/x' }).offer(),
      /^422 .*leads out/,
      safety('a link'),
    )
    t.match(await pushOf({ ...fileOf('a', good), bytes: 9 * MIB }).offer(), /^422 .*size_max_mb/)
    const honest = pushOf(fileOf('a', good))
    t.match(await honest.upload(good), /^404/, 'no file without its manifest')
    t.match(await honest.offer(), /^200/)
    t.match(
      await honest.upload(blobOf(Buffer.from('evil'), good.hash)),
      /^500 .*was not stored/,
      safety('a hash'),
    )
    t.match(await honest.upload(blobOf(Buffer.from('longer'), good.hash)), /^422 .*has 6 bytes/)
    t.match(await honest.upload(blobOf(Buffer.from('other'))), /^422 .*does not list/)
    t.match(await honest.commit(), /^404/, safety('an incomplete revision'))
    t.match(await honest.upload(good), /^200/)
    const understated = pushOf({ ...fileOf('a', good), bytes: 1 })
    await understated.offer()
    t.match(await understated.commit(), /^422 .*another size/, safety('the size of a file that it has'))
    const answers = []
    for (let i = 0; i < 4; i++) {
      const blob = blobOf(randomBytes(7 * MIB))
      const abandoned = pushOf(fileOf('a', blob))
      answers.push(
        await abandoned
          .offer()
          .then((answer) => (answer.startsWith('200') ? abandoned.upload(blob) : answer)),
      )
    }
    t.match(
      answers,
      [/^200/, /^200/, /^200/, /^409 .*pushes that have not ended/],
      'abandoned uploads are bounded',
    )
    t.notOk(await isKnown('lies'), safety('none of it is recorded'))
    t.match(await honest.commit(), /^200 .*added/)
  })

  await t.test('it does not succeed while the only copy is on one host', async (t) => {
    for (const node of ['n2', 'n3']) {
      const place = join(cluster.agent(node).dataDir, 'files/copies/alone')
      mkdirSync(dirname(place), { recursive: true })
      writeFileSync(place, 'in the way')
    }
    const pushed = await files(['push', 'alone', folderWith(t, { a: '1' }), '--detach'])
    t.match(pushed, { code: 1, err: /Failed: 1 of 3 hosts/ }, safety('also with --detach'))
  })

  await t.test('without a quorum it says so before it sends anything', async (t) => {
    const paths: string[] = []
    const socket = await relay(t, async (path) => void paths.push(path))
    await Promise.all(['n2', 'n3'].map((node) => cluster.agent(node).kill()))
    t.match(await files(['push', 'site', folderWith(t, { a: '1' })], socket), {
      code: 1,
      err: /no leader, so it takes no push/,
    })
    t.match(paths, [/\/push$/])
  })
})
