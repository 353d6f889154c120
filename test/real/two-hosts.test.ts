// @long: run by `npm run test:long`

import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { INDEXES_PER_ROUND } from '../../consensus/pair/rounds.ts'
import { runInProcess } from '../agent/cli/run.ts'
import { until } from '../until.ts'
import type { AgentProcess } from './agent-process.ts'
import { Cluster } from './cluster.ts'
import { IS_ON_ETCD } from './etcd-servers.ts'

const ROUTE = '/api/v1/raft/takeover'

/** On loopback, this machine answers in place of a dead host. */
const takeOver = (agent: AgentProcess, body: object = {}, more: object = {}) =>
  agent.ask(ROUTE, {
    method: 'POST',
    body: JSON.stringify({ force: true, ...body }),
    timeoutMs: 30_000,
    ...more,
  })
const raft = (agent: AgentProcess) => agent.json('/api/v1/raft')
const findings = async (agent: AgentProcess) => (await agent.ask('/api/v1/findings')).text
const timesLed = (agent: AgentProcess) => agent.log().filter(({ isLeader }) => isLeader === true).length

function run(agent: AgentProcess, line: string, input = '') {
  const env = { CONSTELLATION_HTTP_TOKEN: agent.secret ?? '' }
  return runInProcess([...line.split(' '), '--http-addr', `127.0.0.1:${agent.ports.http}`], { env, input })
}

/** Waits until the agent holds every lease, and answers the lowest fencing token. */
function holdsLeases(agent: AgentProcess): Promise<number> {
  return until(async () => {
    const leases = await agent.leases()
    const tokens = leases.map(({ fencingToken }) => fencingToken ?? 0)
    return leases.length > 0 && leases.every(({ heldBySelf }) => heldBySelf) && Math.min(...tokens)
  })
}

t.setTimeout(400_000)

void t.test('two hosts take over from each other, with access control', { timeout: 390_000 }, async (t) => {
  const cluster = await Cluster.create(t)
  const n1 = await cluster.add('n1', { join: [] })
  const n2 = await cluster.add('n2')
  await cluster.start()
  if (IS_ON_ETCD) return void t.match(await takeOver(n2), { status: 409, text: /etcd/ })
  const { secret } = await n1.json('/api/v1/access/enable', { method: 'PUT', body: '{}' })
  for (const agent of cluster.agents) agent.secret = secret
  t.match(await run(n1, 'secrets set password', 'hunter2'), { code: 0 })
  await until(() => n2.put('k', 'shared'))
  const { id, clusterId } = await raft(n1)

  t.match(await takeOver(n2), { status: 409, text: /n1 answers/ })
  n1.signal('SIGSTOP')
  t.match(await takeOver(n2, { force: false }), { status: 409, text: /n1 answers at/ }, 'an agent that hangs')
  n1.signal('SIGCONT')
  await n2.stop()
  await until(() => n1.put('unsent', 'x'))
  await n1.kill()
  n2.start()
  await until(() => raft(n2))
  t.match(await takeOver(n2, {}, { headers: {} }), { status: 403 })
  t.match(await takeOver(n2, { force: false }), { status: 409, text: /n1 is on, but its agent/ })
  for (const body of [{ dry_run: true }, { dryRun: 'yes' }])
    t.match(await takeOver(n2, body), { status: 400 })
  t.strictSame((await takeOver(n2, { dryRun: true })).json(), { other: 'n1', needed: true, done: false })
  t.equal((await raft(n2)).leader, null)
  const started = performance.now()
  t.strictSame((await takeOver(n2)).json(), { other: 'n1', needed: true, done: true })
  t.strictSame(await n2.json('/v1/session/node/n1'), [], 'the leases of the dead host have ended')
  const firstToken = await holdsLeases(n2)
  t.comment(`the survivor held the leases after ${Math.round(performance.now() - started)} ms`)
  t.ok(firstToken > INDEXES_PER_ROUND)
  t.has((await takeOver(n2)).json(), { needed: false })
  t.match((await run(n2, 'audit')).out, ROUTE)
  t.ok(await n2.put('k', 'second'))

  n1.start()
  await until(async () => (await n1.get('k')) === 'second')
  await cluster.settled()
  t.has(await raft(n1), { id, clusterId, role: 'learner', leader: 'n2' })
  t.equal(await n1.get('unsent'), null)
  t.match(await run(n1, 'secrets list'), { code: 0, out: /password/ })
  const folder = join(n1.dataDir, 'raft.set-aside')
  const file = join(folder, readdirSync(folder)[0] ?? '')
  await until(async () => (await findings(n2)).includes(file))
  t.match(await n1.ask('/api/v1/snapshot', { method: 'PUT', body: readFileSync(file) }), { status: 200 })
  t.equal(await n2.get('unsent'), 'x', 'what was set aside can be restored')
  rmSync(file)
  await until(async () => !(await findings(n1)).includes('log-set-aside'))

  await n2.kill()
  const interrupted = takeOver(n1).catch(() => {})
  await until(() => n1.logText().includes('this node has taken the cluster over'))
  await n1.kill()
  await interrupted
  n1.start()
  await until(async () => (await findings(n1)).includes('pair-unconfirmed'))
  t.ok((await holdsLeases(n1)) > firstToken + INDEXES_PER_ROUND / 2)
  t.ok(await n1.put('k', 'third'))
  const led = timesLed(n2)
  n2.start()
  await until(async () => (await n2.get('k')) === 'third')
  t.equal(timesLed(n2), led, 'the old leader has not led for a moment')

  await n2.stop()
  const newKey = join(cluster.folder, 'new.key')
  t.match(await run(n1, `revoke n2 --new-key ${newKey}`), { code: 0 })
  await n1.stop()
  const withNewKey = ['--cluster-key-file', newKey, '--join', `127.0.0.1:${n1.ports.mesh}`]
  n2.start(withNewKey)
  await until(() => raft(n2))
  t.has((await takeOver(n2)).json(), { done: true })
  t.ok(await n2.put('k', 'revoked'))
  n1.start()
  await until(() =>
    /revoked/.test(
      n2
        .log()
        .map(({ msg }) => msg)
        .join(),
    ),
  )
  t.equal(await until(() => n1.get('k')), 'third', 'the takeover of a revoked host displaces nothing')
  t.equal((await raft(n1)).peers.length, 1)
})
