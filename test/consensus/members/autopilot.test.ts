import {
  AUTOPILOT_DEFAULTS,
  autopilotCommand,
  decidedAutopilot,
  readAutopilot,
} from '../../../consensus/members/autopilot.ts'
import { RAFT_DEFAULTS } from '../../../consensus/raft/options.ts'
import { REPLICA_DEFAULTS } from '../../../consensus/replica/replica-options.ts'
import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'
import { set, TestCluster } from '../cluster.ts'
import { Machine } from '../state/machine.ts'

t.test('the configuration is a key: set, compared and set, and read with its indexes', async (t) => {
  const m = new Machine()
  t.same(readAutopilot(m.state), { config: AUTOPILOT_DEFAULTS, createIndex: 0, modifyIndex: 0 })
  t.equal(decidedAutopilot(m.state), null)
  t.equal(m.apply(autopilotCommand({ minQuorum: 3 }, 0)).ok, true)
  t.equal(m.apply(autopilotCommand({ minQuorum: 5 }, 0)).ok, false)
  const config = { ...AUTOPILOT_DEFAULTS, minQuorum: 3 }
  t.same(readAutopilot(m.state), { config, createIndex: 1, modifyIndex: 1 })
  t.same(decidedAutopilot(m.state), config)
  t.equal(m.apply(autopilotCommand({ cleanupDeadServers: false }, 1)).ok, true)
  t.same(readAutopilot(m.state), {
    config: { ...AUTOPILOT_DEFAULTS, cleanupDeadServers: false },
    createIndex: 1,
    modifyIndex: 3,
  })
})

t.test('a value that is no configuration counts as the defaults', async (t) => {
  for (const value of [
    '',
    'null',
    '[]',
    '{}',
    '{',
    'garbage',
    JSON.stringify({ ...AUTOPILOT_DEFAULTS, minQuorum: -1 }),
  ]) {
    const m = new Machine()
    m.set('constellation/autopilot', value)
    t.same(readAutopilot(m.state), { config: AUTOPILOT_DEFAULTS, createIndex: 1, modifyIndex: 1 }, value)
    t.equal(decidedAutopilot(m.state), null)
  }
})

t.test('the defaults are what the leader does without any decision', async (t) => {
  const electionMs = RAFT_DEFAULTS.electionTicks * REPLICA_DEFAULTS.tickMs
  t.equal(AUTOPILOT_DEFAULTS.lastContactThresholdMs, electionMs)
  t.equal(AUTOPILOT_DEFAULTS.serverStabilizationMs, 2 * electionMs)
})

const GRACE = { deadVoterGraceMs: 300, deadLearnerGraceMs: 60_000 }

function setUp(t: { teardown(fn: () => Promise<void>): void }) {
  const cluster = new TestCluster()
  t.teardown(() => cluster.close())
  return cluster
}

/** The servers in the leader's report to node `id`: `a!` for an unhealthy one, learners in brackets. */
async function servers(cluster: TestCluster, id: string): Promise<string> {
  const report = await cluster.client(id).report()
  return report.servers
    .map((server) => (server.voter ? server.id : `(${server.id})`) + (server.healthy ? '' : '!'))
    .join(' ')
}

t.test('every node, a client too, is told by the leader how the servers are', async (t) => {
  const cluster = setUp(t)
  const ids = await cluster.found(3, { ...GRACE, learnersMax: 0, votersTarget: 3 })
  await cluster.add('d', { expect: 0, ...GRACE, learnersMax: 0, votersTarget: 3 })
  await until(() => cluster.client('d').status().role === 'client', { why: 'd is a client' })
  const leader = await cluster.leader()
  await cluster.client('d').propose(set('k', 'v'))
  for (const id of ['a', 'b', 'c', 'd']) {
    const seen = await until(
      async () => {
        const report = await cluster.client(id).report()
        const { lastIndex = 0 } = report.servers.find((server) => server.leader) ?? {}
        const level = report.servers.every((server) => server.healthy && server.lastIndex === lastIndex)
        return level && report
      },
      { why: `${id} hears that all are well` },
    )
    t.same(
      seen.servers.map((server) => server.id),
      ids,
    )
    const [first] = seen.servers.filter((server) => server.leader)
    t.match(first, { id: leader, lastContactMs: 0, lastTerm: seen.term })
    t.equal(seen.term, cluster.client(leader).status().term)
  }

  const victim = ids.find((id) => id !== leader) ?? ''
  const before = Date.now()
  await cluster.client('d').setAutopilot({ lastContactThresholdMs: 100, cleanupDeadServers: false })
  cluster.kill(victim)
  const sick = () =>
    until(
      async () => {
        const report = await cluster.client('d').report()
        return report.servers.find(({ id, healthy }) => id === victim && !healthy)
      },
      { why: 'it is not healthy' },
    )
  const dead = await sick()
  t.ok(dead.lastContactMs > 100)
  t.ok(dead.stableSince >= before, 'since a moment ago')
  const [earlier, later] = [await sick(), await sick()]
  t.equal(later?.stableSince, earlier?.stableSince, 'which does not move')
})

t.test('a leader says nothing of the time before its election', async (t) => {
  const cluster = setUp(t)
  const ids = await cluster.found(3, GRACE)
  const leader = await cluster.leader()
  const since = async () =>
    (await cluster.client(leader).report()).servers.map((server) => server.stableSince)
  const latest = Math.max(...(await since()))
  await until(() => Date.now() > latest, { why: 'the clock goes on' })
  const other = ids.find((id) => id !== leader) ?? ''
  await cluster.client(leader).transferLeadership(other)
  await cluster.client(other).transferLeadership(leader)
  t.ok(Math.min(...(await since())) > latest)
})

t.test('without a quorum nobody reports', async (t) => {
  const cluster = setUp(t)
  const ids = await cluster.found(3, GRACE)
  const leader = await cluster.leader()
  for (const id of ids) if (id !== leader) cluster.kill(id)
  await t.rejects(cluster.client(leader).report({ timeoutMs: 300 }), { code: 'CST_NO_LEADER' })
})

/** Voters a, b, c and learner d, with one voter dead for longer than its grace period. Answers the dead one. */
async function withDead(cluster: TestCluster, config: object): Promise<string> {
  const ids = await cluster.found(3, GRACE)
  const leader = await cluster.leader()
  await cluster
    .client(leader)
    .setAutopilot({ lastContactThresholdMs: 100, serverStabilizationMs: 100, ...config })
  await cluster.add('d', { expect: 0, ...GRACE })
  await until(async () => (await servers(cluster, leader)).includes('(d)'), { why: 'd learns' })
  const victim = ids.find((id) => id !== leader) ?? ''
  cluster.kill(victim)
  await until(
    async () => {
      const report = await cluster.client(leader).report()
      const dead = report.servers.find(({ id }) => id === victim)
      return dead === undefined || dead.lastContactMs > 3 * GRACE.deadVoterGraceMs
    },
    { why: 'its grace is over' },
  )
  return victim
}

t.test('the leader keeps dead servers as long as it is told to', async (t) => {
  const cluster = setUp(t)
  const victim = await withDead(cluster, { cleanupDeadServers: false })
  const leader = await cluster.leader()
  t.match(await servers(cluster, leader), `${victim}!`)
  await cluster.client(leader).setAutopilot({ cleanupDeadServers: true, serverStabilizationMs: 100 })
  await until(
    async () => {
      const now = await servers(cluster, leader)
      return !now.includes(victim) && now.includes(' d')
    },
    { why: 'it is replaced' },
  )
})

t.test('a server gets a vote only after it has been stable for as long as is asked', async (t) => {
  const cluster = setUp(t)
  const victim = await withDead(cluster, { serverStabilizationMs: 60_000 })
  const leader = await cluster.leader()
  t.match(await servers(cluster, leader), '(d)', 'd has not been here for a minute')
  t.match(await servers(cluster, leader), `${victim}!`, 'and nobody else could take its place')
  await cluster.client(leader).setAutopilot({ serverStabilizationMs: 0 })
  await until(async () => (await servers(cluster, leader)).includes(' d'), { why: 'd votes' })
})
