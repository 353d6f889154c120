// @long: run by `npm run test:long`

import { cpSync, existsSync, mkdtempSync, promises, rmSync, statSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { Installation } from '../../agent/cluster/joining/host/installation.ts'
import { joinCluster } from '../../agent/cluster/joining/host/join.ts'
import { pendingIdentityFile } from '../../agent/cluster/joining/messages.ts'
import { formatToken, parseToken } from '../../agent/cluster/joining/token.ts'
import {
  generateClusterKey,
  keyFingerprint,
  parseClusterKey,
} from '../../discovery/mesh/handshake/cluster-key.ts'
import { runInProcess } from '../agent/cli/run.ts'
import { TABLES } from '../agent/tables.ts'
import { MEMORY_DIR } from '../memory-dir.ts'
import { until } from '../until.ts'
import { startCommand } from './command.ts'
import { executable } from './executable.ts'
import { Host } from './invitations/host.ts'
import { reservePorts } from './ports.ts'

t.setTimeout(240_000)
const base = mkdtempSync(join(MEMORY_DIR, 'invitations-'))
const ports = reservePorts()
const hosts: Host[] = []
t.teardown(async () => {
  await Promise.all(hosts.map((host) => host.kill()))
  ports.release()
  rmSync(base, { recursive: true })
})

async function newHost(name: string): Promise<Host> {
  const host = await Host.create(base, name, ports)
  hosts.push(host)
  return host
}

const [n1, n2, n3, spare] = [
  await newHost('n1'),
  await newHost('n2'),
  await newHost('n3'),
  await newHost('spare'),
]
let first = ''

/** A host that has nothing is refused, and still has nothing. */
async function refused(t: Test, args: readonly string[], err: RegExp, code = 1): Promise<void> {
  const before = spare.footprint()
  t.match(await spare.run('join', ...args), { code, err })
  t.same(spare.footprint(), before, 'nothing was written')
}

t.test('init founds a cluster, and changes nothing the second time', async (t) => {
  t.match(await n1.run('invite'), { code: 1, err: /needs the cluster key/ })
  t.match(await n1.run('init', '--advertise', '127.0.0.1'), {
    code: 0,
    out: `constellation agent --config ${n1.file}`,
  })
  t.equal(statSync(join(n1.folder, 'cluster.key')).mode & 0o777, 0o600)
  t.match(await n1.run('invite'), { code: 75, err: /cannot ask the agent/ })
  await n1.start()
  const files = (): string => n1.read('constellation.yaml') + n1.read('cluster.key')
  const before = files()
  const { out } = await n1.run('init')
  first = /sudo constellation join ([a-z0-9_]+)\n/.exec(out)?.[1] ?? ''
  t.match(out, /up to 10 hosts until .*with three it is automatic/s)
  t.equal(files(), before)
})

t.test('the second host joins, is warned, and may repeat it', async (t) => {
  await n1.client('settings', 'set', 'dns.domain', 'home')
  const joined = await runInProcess(['join', '-', '--config', n2.file], { input: `${first}\r\n` })
  t.match(joined, { code: 0, out: /a takeover is manual.*needs no Docker/ })
  t.match(n2.read('constellation.yaml'), '# Mine.')
  await n2.start()
  t.match(
    (await n2.client('config', 'show')).out,
    /dns.domain +cluster +home\n/,
    'it needs no restart for that',
  )
  await until(() => !n2.footprint().join().includes('joining-'))
  writeFileSync(join(base, 'invitation.txt'), `Run this:\n  sudo constellation join ${first}\n`)
  t.match(await n2.run('join', join(base, 'invitation.txt')), {
    code: 0,
    out: /^n2 is already a member.*\n$/,
  })
  t.match((await n2.run('invite', 'list')).out, /open +1\/10 .* n1 +n2\n/)
})

t.test('a copy of a member is not called a member', async (t) => {
  await until(() => n2.read('data/peer-names.json').includes('"n2"'))
  const copy = await newHost('copy')
  const own = copy.read('constellation.yaml')
  await until(() => cpSync(n2.folder, copy.folder, { recursive: true }) ?? true)
  const original = copy.read('constellation.yaml')
  for (const [text, flags, err] of [
    [original, ['--node', 'n9'], /belongs to the member n2, but this host is called n9.*copy/],
    [original.replace('name: n2', 'name: n9'), [], /member n2, but this host is called n9/],
    [original, ['--advertise', '127.0.0.9'], /member n2, which is at 127.0.0.1:\d+ and not at 127.0.0.9/],
    [
      original.replaceAll('127.0.0.1', '192.0.2.9'),
      [],
      /member n2, but this host lacks its address 192.0.2.9/,
    ],
  ] as const) {
    writeFileSync(copy.file, text)
    const before = copy.footprint()
    t.match(await copy.run('join', first, ...flags), { code: 1, out: /^$/, err })
    t.same(copy.footprint(), before, 'nothing was written')
  }
  t.match(await n2.run('join', first, '--node', 'n2', '--advertise', '127.0.0.1'), {
    code: 0,
    out: /already a member/,
  })

  rmSync(join(copy.folder, 'data'), { recursive: true })
  writeFileSync(copy.file, own)
  cpSync(
    join(n2.folder, 'data/identity.key'),
    join(copy.folder, 'data', pendingIdentityFile(parseToken(first).cluster)),
  )
  t.match(
    await copy.run('join', first),
    { code: 1, err: /identity of the living node n2/ },
    'copied before its first start',
  )

  rmSync(join(copy.folder, 'data'), { recursive: true })
  writeFileSync(copy.file, original)
  const flags = ['--node', 'n9', '--advertise', `127.0.0.1:${await ports.next()}`]
  t.match(
    await copy.run('join', await n1.invite(), ...flags),
    { code: 0, out: /admits it as n9/ },
    'the advice works',
  )
})

t.test('a host with a cluster of its own', async (t) => {
  await n3.run('init', '--advertise', '127.0.0.1')
  await n3.start()
  const foreign = await n3.invite()
  await until(() => n2.read('data/peer-names.json').includes('"n1"'))
  t.match(await n2.run('join', foreign, '--discard-own'), { code: 1, err: /another cluster, with n1\./ })
  t.match(await n3.run('join', first), { code: 1, err: /an agent runs with/ }, 'its own keys do not count')
  await n3.client('kv', 'put', 'mine', 'precious')
  await fetch(`http://${n3.http}/v1/agent/service/register`, { method: 'PUT', body: '{"Name":"web"}' })
  t.match(await n3.run('join', first), {
    code: 1,
    err: /1 key and 1 registered service.*kv export.*--discard-own/,
  })
})

t.test('a unit is stopped for the attempt, and runs afterwards whatever the outcome', async (t) => {
  const [verbs, said]: [string[], string[]] = [[], []]
  const run = async (verb: string): Promise<void> => {
    verbs.push(verb)
    if (verb !== 'enable') await (verb === 'stop' ? n3.kill() : n3.start())
  }
  const installation = new Installation({ config: n3.file }, { env: {}, tables: TABLES })
  const setup = { installation, unit: { wasActive: true, run }, say: (line: string) => void said.push(line) }
  const key = n3.read('cluster.key')
  await t.rejects(
    joinCluster(parseToken(first), { discardOwn: true, advertise: n1.http }, setup),
    /used by another/,
  )
  t.match(await n3.client('kv', 'get', 'mine'), { out: 'precious' })
  await joinCluster(parseToken(first), { discardOwn: true }, setup)
  t.same(verbs, ['stop', 'start', 'stop', 'enable', 'restart'])
  t.equal(said.at(-1), 'n3 has joined. The cluster has 3 hosts.')
  const aside = /data\/before-join-\S+Z/.exec(said.join(' '))?.[0]
  t.equal(n3.read(`${aside}/cluster.key`), key)
  t.ok(existsSync(join(n3.folder, `${aside}/raft/CURRENT`)))
  t.equal((await n3.client('kv', 'get', 'mine')).code, 1)
})

t.test('each refusal says why, and writes nothing', async (t) => {
  const brief = await n1.invite('--ttl', '1s')
  await refused(t, [first.slice(0, -1)], /incomplete/, 64)
  await refused(t, [first.slice(1)], /^(?!.*stjoin).*neither an invitation nor a file/, 64)
  await refused(t, [first, '--node', 'N2'], /living node .* --node n4/)
  await refused(t, [first, '--node', 'n2', '--replace'], /living node/)
  await refused(t, [formatToken({ ...parseToken(first), secret: new Uint8Array(16) })], /does not know/)
  await refused(t, [formatToken({ ...parseToken(first), addresses: [spare.http] })], /no member answers/, 75)
  const named = await n2.invite('--name', 'n7')
  await refused(t, [named, '--node', 'n8'], /for a host called n7/)
  await n1.run('invite', 'revoke', named)
  await refused(t, [named], /was revoked/)
  await until(async () => !(await n2.run('invite', 'list')).out.includes(parseToken(brief).id))
  await refused(t, [brief], /has expired/)
  const key = join(base, 'other.key')
  writeFileSync(key, generateClusterKey(), { mode: 0o600 })
  t.match(await n1.run('invite', '--cluster-key-file', key), { code: 1, err: /another key/ })
})

t.test('of two hosts that ask two members for the last use, one gets it', async (t) => {
  const token = parseToken(await n1.invite())
  const rivals = [await newHost('a'), await newHost('b')]
  const results = await Promise.all(
    rivals.map((host, i) => host.run('join', formatToken({ ...token, addresses: token.addresses.slice(i) }))),
  )
  t.same(results.map(({ code }) => code).sort(), [0, 1])
  t.match(results.map(({ err }) => err).join(), /was used by [ab] at/)
  t.equal(rivals.filter((host) => host.footprint().includes('cluster.key')).length, 1)
})

/** Makes the rename to `path` fail in this process. A temporary file has no name at which an obstacle could wait. */
async function whileUnwritable<T>(path: string, task: () => Promise<T>): Promise<T> {
  const { rename } = promises
  promises.rename = (from, to) => rename(from, to === path ? join(path, 'missing', 'file') : to)
  syncBuiltinESMExports()
  try {
    return await task()
  } finally {
    promises.rename = rename
    syncBuiltinESMExports()
  }
}

t.test('a join that fails at each of its writes goes on with the same single use', async (t) => {
  const host = await newHost('c')
  const token = await n1.invite('--name', 'invited')
  const pending = `data/joining-${parseToken(token).cluster}.key`
  for (const file of [pending, 'constellation.yaml', 'data/identity.key', 'cluster.key']) {
    const path = join(host.folder, file)
    t.match(await whileUnwritable(path, () => host.run('join', token)), { code: 1, err: path })
  }
  t.match(await host.run('join', token), { code: 0, out: /admits it as invited/ })
  t.equal(host.read('cluster.key'), n1.read('cluster.key'))
  await refused(t, [token], /was used by invited/)
})

t.test('an invitation lasts as long as its key, and hands over the keys of today', async (t) => {
  const key = generateClusterKey()
  const change = (action: string, body: object): Promise<boolean> =>
    until(
      async () =>
        (
          await fetch(`http://${n1.http}/api/v1/keyring/${action}`, {
            method: 'PUT',
            body: JSON.stringify(body),
          })
        ).ok,
    )
  await change('install', { key })
  await change('use', { fingerprint: keyFingerprint(parseClusterKey(key)) })
  const host = await newHost('d')
  const { now } = Date
  const clock = t.capture(Date, 'now', () => now() + 7 * 60_000)
  t.match(await host.run('join', first), { code: 0, out: /this clock is 7 min ahead of that of n1/ })
  clock.restore()
  t.equal(host.read('cluster.key').trim(), key)
  t.match(host.read('data/keyring.json'), n1.read('cluster.key').trim())
  await change('remove', { fingerprint: keyFingerprint(parseClusterKey(n1.read('cluster.key'))) })
  await refused(t, [first], /cluster key was changed/)
  t.match(await n2.run('join', first), { code: 0, out: /already a member.*lacks the key/s })
})

t.test('neither the logs nor the HTTP port tell a secret', async (t) => {
  const secret = Buffer.from(parseToken(first).secret)
  const stored = await fetch(`http://${n1.http}/v1/kv/constellation/claim/invitation/?recurse`)
  const values = ((await stored.json()) as { Value: string | null }[]).map(({ Value }) => atob(Value ?? ''))
  const told = [n1.log(), n2.log(), ...values].join()
  t.match(told, 'n2 has redeemed an invitation')
  const forms = (['hex', 'base64', 'latin1'] as const).map((encoding) => secret.toString(encoding))
  for (const text of [first, n1.read('cluster.key').trim(), ...forms]) t.notOk(told.includes(text))
})

t.test('a reinstalled host replaces its dead self, through whichever member answers', async (t) => {
  const voters = async (): Promise<unknown> => (await fetch(`http://${n1.http}/v1/status/peers`)).json()
  await until(async () => ((await voters()) as string[]).length === 3)
  const token = await n3.invite()
  await n3.kill()
  rmSync(join(n3.folder, 'data'), { recursive: true })
  await until(async () => /does not answer.*--replace/.test((await n3.run('join', token)).err))
  t.match(await n3.run('join', token, '--replace'), { code: 0, err: /^$/ })
  t.equal(((await voters()) as string[]).length, 2)
})

t.test('with access control on, the three commands need no token of it', async (t) => {
  await n3.start()
  // The replacement has left one voter, and the last test needs n2 to have its vote back.
  await until(async () => {
    const { peers } = await (await fetch(`http://${n1.http}/api/v1/raft`)).json()
    return peers.filter(({ voter }) => voter).length === 3
  })
  await until(async () => (await n1.client('access', 'enable')).code === 0)
  t.match(await n1.run('init'), { code: 0, out: /constellation join/ })
  const host = await newHost('e')
  t.equal((await host.run('join', await n2.invite())).code, 0)
  await host.start()
  t.match(await host.client('kv', 'put', 'k', 'v'), { code: 1, err: /denied/ })
})

t.test('a host that has joined stays closed while it hears no member', async (t) => {
  const host = await newHost('f')
  t.equal((await host.run('join', await n1.invite())).code, 0)
  const args = ['agent', '--config', host.file, '--join', `127.0.0.1:${await ports.next()}`]
  host.agent = startCommand(await executable(), args)
  const body = JSON.stringify({ key: generateClusterKey() })
  const answer = await until(() =>
    fetch(`http://${host.http}/api/v1/keyring/install`, { method: 'PUT', body }),
  )
  t.match(await answer.text(), /who may do what/)
  await host.kill()
})

t.test('without a quorum the silent voters are named', async (t) => {
  const token = await n1.invite()
  await Promise.all(hosts.slice(1).map((host) => host.kill()))
  await until(async () => /silent: .*n2/.test((await n1.run('invite', 'list')).err))
  await refused(t, [token], /these voters are silent: .*n2/, 75)
})
