// @long: run by `npm run test:long`

import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Installation } from '../../agent/cluster/joining/host/installation.ts'
import { joinCluster } from '../../agent/cluster/joining/host/join.ts'
import { parseToken } from '../../agent/cluster/joining/token.ts'
import type { Diagnosis } from '../../agent/findings/diagnosis.ts'
import { runInProcess } from '../agent/cli/run.ts'
import { TABLES } from '../agent/tables.ts'
import { MEMORY_DIR } from '../memory-dir.ts'
import { until } from '../until.ts'
import { startCommand } from './command.ts'
import { executable } from './executable.ts'
import { Host } from './invitations/host.ts'
import { reservePorts } from './ports.ts'
import type { RaftStatus } from './raft-peers.ts'

t.setTimeout(400_000)
const PATIENT = { within: 90_000 }
const base = mkdtempSync(join(MEMORY_DIR, 'rejoin-'))
const ports = reservePorts()
const create = (name: string) => Host.create(base, name, ports)
const [n1, n2, n3] = [await create('n1'), await create('n2'), await create('n3')]
const PACKAGED_N3 = n3.read('constellation.yaml')
const killAll = () => Promise.all([n1, n2, n3].map((host) => host.kill()))
t.teardown(async () => {
  await killAll()
  ports.release()
  rmSync(base, { recursive: true })
})

const get = async (host: Host, path: string) => (await fetch(`http://${host.http}${path}`)).text()
const raft = async (host: Host): Promise<RaftStatus> => JSON.parse(await get(host, '/api/v1/raft'))

/** Starts an agent that will not be ready, and waits until it has met the other cluster. */
async function startStray(host: Host): Promise<void> {
  host.agent = startCommand(await executable(), ['agent', '--config', host.file], { timeoutMs: 240_000 })
  await until(async () => (await get(host, '/readyz')).includes('two clusters'))
}

/** Waits until `status` on `host` has this finding and no other, and returns its remedy. */
function remedyOn(host: Host, wanted: string): Promise<string> {
  let ids = ''
  return until(
    async () => {
      const { findings }: Diagnosis = JSON.parse((await host.client('status', '--json')).out)
      ids = findings.map(({ id }) => id).join()
      return ids === wanted && findings[0]?.remedy
    },
    { why: () => `only ${wanted} is found, not ${ids}` },
  )
}

t.before(async () => {
  await n1.run('init', '--advertise', '127.0.0.1')
  await n1.start()
  await n1.client('kv', 'put', 'kept', 'precious')
  await n1.client('settings', 'set', 'dns.domain', 'home')
  for (const host of [n2, n3]) await host.run('join', await n1.invite())
  await Promise.all([n2.start(), n3.start()])
  await until(async () => (await raft(n2)).peers.filter(({ voter }) => voter).length === 3)
})

t.test(
  'a member that has missed `access enable` is named until it is back, and shows no newer key',
  async (t) => {
    const index = (await fetch(`http://${n3.http}/v1/kv/watched`)).headers.get('x-consul-index')
    const watched = get(n3, `/v1/kv/watched?index=${index}&wait=2m`)
    n3.agent?.signal('SIGSTOP')
    await until(async () => /n3 .*failed/.test((await n2.client('members')).out), PATIENT)

    const enabled = await n2.client('access', 'enable', '--force', '--json')
    t.match(enabled, { code: 0, err: /have not confirmed it.*: n3/ })
    const tokenFile = join(base, 'operator.token')
    writeFileSync(tokenFile, JSON.parse(enabled.out).secret, { mode: 0o600 })
    const operator = async (...args: string[]) => (await n2.client(...args, '--token-file', tokenFile)).out
    await operator('kv', 'put', 'watched', 'newer')
    const isNamed = async (): Promise<readonly boolean[]> => [
      /have not confirmed it.*: n3/.test(await operator('access', 'nodes')),
      /n3 has not confirmed that access control is on/.test(await operator('status')),
    ]
    t.strictSame(await isNamed(), [true, true])

    n3.agent?.signal('SIGCONT')
    const answers = new Set<string>()
    await until(async () => {
      const asked = ['/v1/kv/watched?raw&stale', '/v1/kv/watched?raw'].map((path) => get(n3, path))
      for (const answer of await Promise.all(asked)) answers.add(answer)
      return [...answers].some((answer) => answer.includes('Permission denied'))
    }, PATIENT)
    t.notOk(answers.has('newer'))
    t.notMatch(await watched, btoa('newer'))
    await until(async () => !(await isNamed()).includes(true))
    await operator('access', 'disable')
  },
)

t.test('the first host has lost its data: neither init nor its agent founds a second cluster', async (t) => {
  const { id } = await raft(n1)
  await n1.kill()
  rmSync(join(n1.folder, 'data'), { recursive: true })
  t.match(await n1.run('init'), { code: 1, err: /--replace.*looks for this host/s })
  await n1.start()
  t.match(await n1.client('kv', 'get', 'kept'), { out: /precious/ })
  // The next test needs three living voters.
  await n2.client('raft', 'remove', id)
  await until(async () => {
    const { peers } = await raft(n2)
    return peers.filter((peer) => peer.voter && peer.id !== id).length === 3
  }, PATIENT)
})

t.test(
  'a reinstalled host on which init has made a second cluster says so, and its remedy works',
  async (t) => {
    await n3.kill()
    for (const name of ['data', 'cluster.key']) rmSync(join(n3.folder, name), { recursive: true })
    writeFileSync(n3.file, PACKAGED_N3)
    await n3.run('init', '--advertise', '127.0.0.1')
    await n3.start()
    t.match(await remedyOn(n3, 'former-cluster-calls:n3'), /deploy and restore nothing.*--replace/)
    t.match((await n3.run('init')).out, /warning: .*another cluster.*from 127.0.0.1.*--replace/)
    await n3.kill('SIGTERM')
    await until(async () => (await n3.run('join', await n2.invite(), '--replace')).code === 0, PATIENT)
    await n3.start()
    t.match(await n3.client('kv', 'get', 'kept'), { out: /precious/ })
    t.notMatch((await n3.client('status', '--json')).out, 'former-cluster-calls')
    await until(async () => (await raft(n2)).peers.filter(({ voter }) => voter).length === 3, PATIENT)
  },
)

t.test(
  'the first host of an earlier release has lost its data and founded a cluster: one join under a unit mends it',
  async (t) => {
    await n1.kill('SIGTERM')
    rmSync(`${n1.file}.founded`)
    rmSync(join(n1.folder, 'data'), { recursive: true })
    await startStray(n1)
    const recipe = /invite. on n2.*on n1 .*--replace/
    t.match(await get(n1, '/readyz'), recipe)
    for (const host of [n1, n2]) t.match(await remedyOn(host, 'own-cluster:n1'), recipe)

    const token = await until(() => n2.invite())
    t.equal(parseToken(token).addresses.length, 2, 'the invitation does not lead to the other cluster')
    t.match(await n1.run('join', token), { code: 1, err: /another cluster.*--replace/ })
    t.match(await n1.run('join', token, '--replace'), { code: 1, err: /stop it, then repeat/ })
    const other = await create('other')
    for (const name of ['n1', 'n3'])
      t.match(await other.run('join', token, '--node', name, '--replace'), { code: 1, err: /living node/ })

    const run = async (verb: string): Promise<void> => {
      if (verb !== 'enable') await (verb === 'stop' ? n1.kill('SIGTERM') : n1.start())
    }
    const installation = new Installation({ config: n1.file }, { env: {}, tables: TABLES })
    await joinCluster(
      parseToken(token),
      { replace: true },
      { installation, unit: { wasActive: true, run }, say() {} },
    )
    t.match(await n1.client('kv', 'get', 'kept'), { out: /precious/ })
    const ids = await Promise.all([n1, n2, n3].map(async (host) => (await raft(host)).id))
    t.strictSame((await raft(n1)).peers.map(({ id }) => id).sort(), ids.sort(), 'the former voter is gone')
  },
)

t.test('the same join brings back a node that a recovery left out, right after it was killed', async (t) => {
  const { clusterId } = await raft(n2)
  await killAll()
  await runInProcess(['raft', 'recover', '--data-dir', join(n2.folder, 'data'), '--confirm', `${clusterId}`])
  await Promise.all([n2.start(), startStray(n3)])
  t.match(await remedyOn(n2, 'superseded:n3'), /invite. on n2.*on n3 .*--replace/)
  t.match(await remedyOn(n3, 'superseded:n3'), /invite. on n2.*on n3 .*--replace/)

  const token = await n2.invite()
  t.match(await n3.run('join', token), { code: 1, err: /recovered.*--replace/ })
  await n3.kill()
  t.match(await n3.run('join', token, '--replace'), { code: 0, out: /before-join-/, err: /^$/ })
  await n3.start()
  t.match(await n3.client('kv', 'get', 'kept'), { out: /precious/ })
})

t.test('a host that was started before it had its configuration joins all the same', async (t) => {
  const early = await create('early')
  t.teardown(() => early.kill())
  const member = /listen: "(.*?)"/.exec(n2.read('constellation.yaml'))?.[1]
  const packaged = early.read('constellation.yaml').replace('cluster:', 'cluster:\n  key_file: cluster.key')
  writeFileSync(join(early.folder, 'cluster.key'), n2.read('cluster.key'), { mode: 0o600 })
  writeFileSync(early.file, packaged)
  await early.start()
  await early.kill('SIGTERM')
  writeFileSync(
    early.file,
    packaged.replace('127.0.0.1', '127.0.0.2').replace('cluster:', `cluster:\n  join: ["${member}"]`),
  )
  await early.start()
  t.match(await early.client('kv', 'get', 'kept'), { out: /precious/ })
  t.match(readdirSync(join(early.folder, 'data')).join(), /before-join-/)
})
