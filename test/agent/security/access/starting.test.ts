import { writeFileSync } from 'node:fs'
import { Socket } from 'node:net'
import { join } from 'node:path'
import t from 'tap'
import { noLeader } from '../../../../consensus/errors.ts'
import { TestCluster } from '../../../consensus/cluster.ts'
import { until } from '../../../until.ts'
import { FakeConsensus } from '../../http/fake-consensus.ts'
import { asRoot, clientOf, closedServer, openServer, rules } from './fixtures.ts'

const cluster = new TestCluster()
t.teardown(() => cluster.close())
await cluster.add('alone', { expect: 0 })
/** It has no state and finds no leader. */
const consensus = cluster.client('alone')

t.test('a new node answers nobody before it has heard how its cluster stands', async (t) => {
  for (const [acl, status] of [
    ['12', 'behind'],
    ['0', 'off'],
  ] as const) {
    const { access, membership } = await openServer(t, { consensus }, { joins: true, listenMs: 60_000 })
    membership.set('also-new', { meta: { acl: '0', cluster: '' } })
    t.notOk(access.identify(null, new Socket()).maySome('node:read'))
    membership.set('member', { meta: { acl, cluster: 'c' } })
    membership.set('member', { status: 'failed' })
    t.equal(access.status, status)
    t.equal(access.identify(null, new Socket()).maySome('node:read'), status === 'off')
    t.equal(access.forPurpose('dns').maySome('service:read'), status === 'off')
  }
})

t.test('a new node that hears nobody answers only root, and questions about its state', async (t) => {
  const { app, access, anonymous, membership } = await openServer(
    t,
    { consensus },
    { joins: true, listenMs: 0 },
  )
  const root = await asRoot(t, app)
  await until(() => access.status !== 'listening')
  membership.set('also-new', { meta: { acl: '0', cluster: '', expect: '0' } })
  for (const line of [
    'GET /v1/agent/self',
    'GET /v1/agent/services',
    'GET /v1/kv/a?stale',
    'GET /v1/operator/keyring',
    'PUT /v1/agent/service/register',
    'PUT /v1/agent/join/127.0.0.1',
  ])
    t.match(
      await anonymous(line),
      { statusCode: 500, body: /^No cluster leader.*has not reached its cluster/ },
      line,
    )
  for (const path of ['/healthz', '/metrics', '/api/v1/status', '/api/v1/nodes', '/api/v1/findings'])
    t.equal((await anonymous(`GET ${path}`)).statusCode, 200, path)
  t.equal((await root('GET /v1/agent/self')).statusCode, 200)
  membership.set('founder', { meta: { acl: '0', cluster: '', expect: '3' } })
  t.equal(
    (await anonymous('GET /v1/agent/self')).statusCode,
    200,
    'a cluster that is being founded has no rules',
  )
})

t.test('a single agent, and a member of an open cluster that comes back alone, are open', async (t) => {
  const member = Object.assign(new FakeConsensus(), { leader: null, read: consensus.read.bind(consensus) })
  for (const [client, joins] of [
    [consensus, false],
    [member, true],
  ] as const) {
    const { anonymous } = await openServer(t, { consensus: client }, { joins, listenMs: 0 })
    t.equal((await anonymous('GET /v1/agent/self')).statusCode, 200)
  }
})

t.test('with access.required a node that hears nobody is closed', async (t) => {
  const strict = await openServer(t, { consensus }, { joins: true, listenMs: 0, isRequired: true })
  t.match(await strict.anonymous('GET /v1/agent/self'), { statusCode: 500, body: /^No cluster leader/ })
  t.equal((await strict.anonymous('GET /healthz')).statusCode, 200)
})

t.test('a node that restarts without state or leader decides as before', async (t) => {
  const { access, dataDir, grant } = await closedServer(t)
  const [kept, revoked] = [await grant(rules('agent n1 read')), await grant(rules('agent n1 read'))]
  await revoked.revoke()
  await access.stop()
  const restarted = Object.assign(new FakeConsensus(), { leader: null, read: consensus.read.bind(consensus) })
  const { app } = await openServer(t, { consensus: restarted }, { dataDir })
  const status = async () => (await openServer(t, { consensus: restarted }, { dataDir })).access.status
  for (const [secret, status] of [
    [kept.secret, 200],
    [revoked.secret, 403],
    [null, 403],
  ] as const) {
    t.equal((await clientOf(app, secret)('GET /v1/agent/self')).statusCode, status)
  }
  restarted.extra = { clusterId: 'another' }
  t.equal(await status(), 'behind', 'the tokens of one cluster do not open the next')
  restarted.extra = {}
  writeFileSync(join(dataDir, 'access.json'), '[{"key"')
  t.equal(await status(), 'behind')
  t.equal((await openServer(t, {}, { dataDir })).access.status, 'off', 'a leader mends a damaged copy')
})

t.test(
  'a node that was cut off closes when gossip tells of rules, before the log has brought them',
  async (t) => {
    const client = new FakeConsensus()
    const { access, anonymous, membership } = await openServer(t, { consensus: client })
    const hear = (acl: string) =>
      membership.set('n2', { meta: { acl, cluster: `${client.status().clusterId}` } })
    await until(() => access.isConfirmed)
    hear('99')
    t.equal(access.status, 'off', 'a node that has followed all the time is about to read the switch')

    hear('0')
    client.loseLeader()
    const read = client.read.bind(client)
    // A leader is back, but its log is long.
    client.read = (consistency, options) =>
      consistency === 'stale' ? read(consistency, options) : Promise.reject(noLeader())
    client.leader = 'peer-1'
    t.equal((await anonymous('GET /v1/catalog/services')).statusCode, 200, 'an open cluster stays open')
    hear('99')
    t.equal((await anonymous('GET /v1/catalog/services')).statusCode, 500)
    t.notOk(access.forPurpose('dns').maySome('service:read'))
  },
)
