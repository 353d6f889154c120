import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { chmod, readdir, readFile, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { generateHybridIdentity, generateX25519Identity, identityToRecipient } from 'age-encryption'
import t from 'tap'
import { TEST_KEY } from '../../providers/sops/fixtures.ts'
import { leftoverOf } from '../../runtime/leftover.ts'
import { archiveOf, folder, recordsOf } from '../cluster/snapshot/fixtures.ts'
import { inProcess, stubAgent } from './run.ts'

t.test('save writes a file that only its owner can read, and replaces none unasked', async (t) => {
  const archive = await archiveOf(recordsOf('a', 'b'))
  const agent = await stubAgent({
    'GET /v1/snapshot': { body: archive },
    'GET /v1/snapshot?stale': { body: archive },
  })
  t.teardown(() => agent.close())
  const path = await folder(t)
  const file = join(path, 'keys.tgz')
  const save = (...args: string[]) =>
    inProcess('snapshot', 'save', file, '--http-addr', agent.address, ...args)

  const first = await save()
  t.match(first, { code: 0, err: '' })
  t.match(
    first.out,
    new RegExp(`^saved: ${file}\nindex: +45\nterm: +2\n.*keys: +2\nbytes: +46\n.*checksum: +ok\n$`, 's'),
  )
  t.same(await readFile(file), archive)
  t.equal((await stat(file)).mode & 0o777, 0o600)
  t.same(await readdir(path), ['keys.tgz'])

  await writeFile(file, 'mine')
  t.match(await save(), { code: 1, err: /keys\.tgz exists; --force replaces it/ })
  t.equal(String(await readFile(file)), 'mine')
  t.equal(agent.seen.length, 1, 'nobody was asked')
  await writeFile(leftoverOf(file), 'left by a crash')
  await chmod(leftoverOf(file), 0o644)
  t.match(await save('--force', '--stale', '--json'), {
    code: 0,
    out: /^\{"index":45,.*"checksum":"ok"\}\n$/,
  })
  t.same(await readFile(file), archive)
  t.equal((await stat(file)).mode & 0o777, 0o600)
  t.same(await readdir(path), ['keys.tgz'])
})

t.test('what cannot be read back is not kept', async (t) => {
  const archive = await archiveOf(recordsOf('a'))
  const path = await folder(t)
  for (const [answer, text] of [
    [{ body: archive.subarray(0, -10) }, /cut short/],
    [{ body: 'hello' }, /not a snapshot/],
    [{ status: 500, body: 'No cluster leader' }, /answered 500: No cluster leader/],
  ] as const) {
    const agent = await stubAgent({ 'GET /v1/snapshot': answer })
    for (const flags of [[], ['--recipient', TEST_KEY.recipient]])
      t.match(await inProcess('snapshot', 'save', join(path, 'x'), '--http-addr', agent.address, ...flags), {
        code: 1,
        err: text,
      })
    await agent.close()
  }
  t.same(await readdir(path), [])
  const agent = await stubAgent({ 'GET /v1/snapshot': { body: archive } })
  t.teardown(() => agent.close())
  const nowhere = await inProcess('snapshot', 'save', join(path, 'no', 'x'), '--http-addr', agent.address)
  t.match(nowhere, { code: 1, err: /^constellation: cannot write .*ENOENT/ })
})

t.test('restore sends a file that is whole, and no other', async (t) => {
  const agent = await stubAgent({ 'PUT /v1/snapshot': {} })
  t.teardown(() => agent.close())
  const path = await folder(t)
  const file = join(path, 'keys.tgz')
  const archive = await archiveOf(recordsOf('a', 'b'))
  await writeFile(file, archive.subarray(0, -1))
  const restore = (...args: string[]) =>
    inProcess('snapshot', 'restore', file, '--http-addr', agent.address, ...args)
  t.match(await restore(), { code: 1, err: /keys\.tgz: the snapshot is damaged: it is cut short/ })
  t.equal(agent.seen.length, 0)
  await writeFile(file, archive)
  t.match(await restore(), { code: 0, out: /^restored: .*keys: +2\n/s })
  t.equal(agent.seen.at(-1)?.body, archive.toString('latin1'))

  t.match(await restore('--access', 'restore'), { code: 1, err: /older release/ })
  await writeFile(file, await archiveOf(recordsOf('a').map((each) => ({ ...each, ttlMs: 1000 }))))
  t.match(await restore(), { code: 1, err: /older release, which ignores keys with a TTL/ })
  t.equal(agent.seen.filter(({ method }) => method === 'PUT').length, 1)

  const pipe = join(path, 'pipe')
  execFileSync('mkfifo', [pipe])
  const [piped] = await Promise.all([
    inProcess('snapshot', 'restore', pipe, '--http-addr', agent.address),
    writeFile(pipe, archive),
  ])
  t.match(piped, { code: 0, err: /may have left out tokens/ })
  t.equal(agent.seen.at(-1)?.body, archive.toString('latin1'))
})

t.test('an encrypted file opens only whole, and only with its key', async (t) => {
  // age encrypts in pieces of 64 KiB.
  const archive = await archiveOf(recordsOf('a').map((each) => ({ ...each, value: randomBytes(200_000) })))
  const agent = await stubAgent({ 'GET /v1/snapshot': { body: archive }, 'PUT /v1/snapshot': {} })
  t.teardown(() => agent.close())
  const path = await folder(t)
  const [file, key] = [join(path, 'keys.tgz.age'), join(path, 'key.txt')]
  const run = (...args: string[]) => inProcess('snapshot', ...args, file, '--http-addr', agent.address)
  const restore = () => run('restore', '--identity-file', key)

  for (const wrong of ['', TEST_KEY.identity, 'ssh-ed25519 AAAA', TEST_KEY.recipient.replace(/.$/, 'q')]) {
    const result = await run('save', '--recipient', TEST_KEY.recipient, '--recipient', wrong)
    t.match(result, { code: 1, err: /is no public key of age/ })
    t.notMatch(result.err, /AGE-SECRET/)
  }
  t.same(await readdir(path), [])
  t.match(await run('save', '--recipient', TEST_KEY.recipient), { code: 0, out: /keys: +1\n/ })
  const encrypted = await readFile(file)
  t.match(String(encrypted), /^age-encryption.org\/v1\n/)

  t.match(await run('restore'), { code: 1, err: /encrypted with age; pass your key as --identity-file/ })
  t.match(await restore(), { code: 1, err: /cannot read .*key.txt: ENOENT/ })
  for (const text of ['', TEST_KEY.recipient, TEST_KEY.identity.slice(0, -1)]) {
    await writeFile(key, text)
    const result = await restore()
    t.match(result, { code: 1, err: /key.txt: it is no plain file of age-keygen/ })
    t.notMatch(result.err, /AGE-SECRET/)
  }
  const stranger = await generateX25519Identity()
  await writeFile(key, stranger)
  t.match(await restore(), { code: 1, err: /encrypted for none of the keys/ })
  await writeFile(key, `\uFEFF# two keys\r\n${stranger}\r\n\r\n${TEST_KEY.identity}\r\n`)
  const changed = encrypted.map((byte, at) => (at === 100_000 ? ~byte : byte))
  for (const bytes of [changed, ...[10, 100, 275, 70_000, -1].map((end) => encrypted.subarray(0, end))]) {
    await writeFile(file, bytes)
    t.match(await restore(), { code: 1, err: /the snapshot is damaged/ })
  }
  t.equal(agent.seen.filter(({ method }) => method === 'PUT').length, 0)

  for (const bytes of [encrypted, archive]) {
    await writeFile(file, bytes)
    t.match(await restore(), { code: 0 })
    t.ok(agent.seen.at(-1)?.body === archive.toString('latin1'), 'the agent gets the plain snapshot')
    const { out } = await inProcess('snapshot', 'inspect', '--json', '--identity-file', key, file)
    t.match(JSON.parse(out), { keys: 1, fileBytes: bytes.length })
  }
  const postQuantum = await generateHybridIdentity()
  await writeFile(key, postQuantum)
  t.match(await run('save', '--force', '--recipient', await identityToRecipient(postQuantum)), { code: 0 })
  t.match(await restore(), { code: 0 })
})

t.test('inspect asks nobody', async (t) => {
  const path = await folder(t)
  const file = join(path, 'keys.tgz')
  await writeFile(file, await archiveOf(recordsOf('a', 'b')))
  const { code, out } = await inProcess('snapshot', 'inspect', file, '--json')
  t.equal(code, 0)
  t.match(JSON.parse(out), {
    index: 45,
    term: 2,
    created: '2026-11-21T03:41:07.500Z',
    cluster: 'home',
    clusterId: 'c-1',
    node: 'n1',
    keys: 2,
    bytes: 46,
    checksum: 'ok',
  })
  t.match(await inProcess('snapshot', 'inspect', join(path, 'none')), {
    code: 1,
    err: /cannot read .*ENOENT/,
  })
  t.match(await inProcess('snapshot', 'inspect'), { code: 64 })
})
