// @long: run by `npm run test:long`

import { rmSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { generateClusterKey } from '../../discovery/mesh/handshake/cluster-key.ts'
import { mountSmallDisk } from '../small-disk.ts'
import { until } from '../until.ts'
import type { AgentProcess } from './agent-process.ts'
import { Cluster } from './cluster.ts'
import { IS_ON_ETCD } from './etcd-servers.ts'

const as = (secret: string | null) => ({ headers: secret === null ? {} : { 'x-consul-token': secret } })
const put = (body: unknown = {}) =>
  ({ method: 'PUT', body: JSON.stringify(body), timeoutMs: 10_000 }) as const
const installKey = (agent: AgentProcess, secret: string | null) =>
  agent.ask('/api/v1/keyring/install', { ...put({ key: generateClusterKey() }), ...as(secret) })

/** Three nodes as `init` and `join` leave them: the first one is told of no other. */
async function threeHosts(t: Test, lastDataDir?: string) {
  const cluster = await Cluster.create(t)
  const n1 = await cluster.add('n1', { join: [] })
  const n2 = await cluster.add('n2')
  const n3 = await cluster.add('n3', lastDataDir === undefined ? {} : { dataDir: lastDataDir })
  await cluster.start()
  for (const agent of cluster.agents) {
    await until(
      async () => {
        const { peers, joint } = await agent.json('/api/v1/raft')
        return !joint && peers.filter(({ voter }) => voter).length === 3
      },
      { within: 40_000, why: 'all three vote' },
    )
  }
  const enable = async () => {
    const { secret } = await n1.json('/api/v1/access/enable', put())
    for (const agent of cluster.agents) agent.secret = secret
  }
  const token = async () => {
    const made = await n1.json('/v1/acl/token', put({ Policies: [{ Name: 'global-management' }] }))
    await n3.json('/v1/acl/token/self', as(made.SecretID))
    const remove = () => n1.json(`/v1/acl/token/${made.AccessorID}`, { method: 'DELETE' })
    return { secret: made.SecretID, remove }
  }
  return { cluster, n1, n2, n3, enable, token }
}

/** The statuses of one write of each kind. */
function writes(agent: AgentProcess, secret: string | null): Promise<number[]> {
  const requests = [
    ['/v1/kv/forbidden', put()],
    ['/v1/kv/forbidden', { method: 'DELETE', timeoutMs: 10_000 }],
    ['/v1/txn', put([{ KV: { Verb: 'set', Key: 'forbidden', Value: '' } }])],
    ['/v1/session/create', put()],
    ['/api/v1/nodes/n2/uncordon', put()],
  ] as const
  const send = (path, request) => agent.ask(path, { ...request, ...as(secret) }).then(({ status }) => status)
  return Promise.all(requests.map(([path, request]) => send(path, request)))
}

t.test('nodes that were away, or have lost their data', { timeout: 200_000 }, async (t) => {
  const { cluster, n1, n2, n3, enable, token } = await threeHosts(t)
  const keys = async () => (await n2.json('/api/v1/keyring')).keys.length

  await t.test('a node that missed the switch and hears nobody installs no cluster key', async (t) => {
    await n3.stop()
    await enable()
    await Promise.all([n1.kill(), n2.kill()])
    n3.start()
    await until(() => n3.status(), { within: 30_000 })
    t.not((await installKey(n3, null)).status, 200)
    await cluster.heal()
    t.equal(await keys(), 1)
  })

  await t.test('a deleted token changes nothing through a node that has just started', async (t) => {
    const { secret, remove } = await token()
    await n3.stop()
    await remove()
    for (const agent of [n1, n2]) agent.signal('SIGSTOP')
    n3.start()
    await until(() => n3.ask('/healthz'), { within: 30_000 })
    const answers = writes(n3, secret)
    await n3.ask('/healthz')
    await cluster.heal()
    // On a busy machine the leader may come too late for a 403.
    t.strictSame(
      (await answers).filter((status) => status !== 403 && status !== 500),
      [],
    )
    t.equal(await n1.get('forbidden'), null)
  })

  const skip = IS_ON_ETCD && 'on etcd a wiped host finds its cluster again'
  await t.test(
    'a first host with a wiped folder neither reads nor changes the others',
    { skip },
    async (t) => {
      const before = await keys()
      await n1.kill()
      rmSync(n1.dataDir, { recursive: true })
      // Until it meets the others, it is an open cluster of its own.
      await Promise.all([n2.kill(), n3.kill()])
      n1.start()
      await cluster.settled([n1])
      t.equal((await installKey(n1, null)).status, 200)
      t.equal((await n1.ask('/v1/agent/service/register', put({ Name: 'db' }))).status, 200)
      await cluster.start([n2, n3])
      await until(async () => (await n1.ask('/readyz')).text.includes('two clusters'))

      for (const path of ['/api/v1/audit', '/api/v1/nodes/n2/debug/keys', '/v1/catalog/nodes'])
        t.match(await n1.ask(path), { status: 500, text: 'another cluster' }, path)
      for (const path of ['/v1/acl/bootstrap', '/api/v1/access/enable', '/v1/event/fire/deploy'])
        t.match(await n1.ask(path, put()), { status: 500, text: 'another cluster' }, path)
      t.equal((await installKey(n1, null)).status, 500)
      t.equal(await keys(), before)
      t.strictSame(await n2.json('/v1/catalog/service/db'), [])
      t.ok(await n2.put('still', 'works'))
      const named = await until(async () => {
        const { findings } = await n2.json('/api/v1/findings')
        const nodes = findings.filter(({ code }) => code === 'own-cluster').map(({ node }) => node)
        return nodes.length > 0 && nodes
      })
      t.strictSame(named, ['n1'])
    },
  )
})

const disk = IS_ON_ETCD ? 'on etcd the agents write no log' : mountSmallDisk(32)
const skip = typeof disk === 'string' && disk

t.test(
  'a node with a full disk follows the rules and answers reads',
  { skip, timeout: 120_000 },
  async (t) => {
    t.teardown(() => disk.remove())
    const { n1, n3, enable, token } = await threeHosts(t, join(disk.path, 'data'))
    disk.fill()
    await n1.put('large', 'x'.repeat(100_000))
    await until(async () => (await n3.json('/api/v1/raft')).diskFull)
    await enable()
    t.strictSame(await writes(n3, null), [403, 403, 409, 403, 403])
    const { secret, remove } = await token()
    t.equal((await n3.ask('/v1/kv/k', { ...put('v'), ...as(secret) })).text, 'true')
    t.equal(await n3.get('k'), '"v"')
    await remove()
    t.equal((await n3.ask('/v1/kv/k', { ...put('w'), ...as(secret) })).text, 'ACL not found')
    t.equal((await n3.ask('/v1/kv/k?stale', as(secret))).status, 403)
    t.equal((await n3.status()).role, 'follower')
    disk.free()
    await until(async () => (await n3.status()).ready)
    t.ok(await n3.put('k', 'again'))
    t.equal(await n3.get('k'), 'again')
  },
)
