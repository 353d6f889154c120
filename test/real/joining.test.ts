// @long: run by `npm run test:long`

import { runsMs } from '../held-up.ts'
import { until } from '../until.ts'
import { clusterTest, ms } from './cluster.ts'

/** What an agent logs when the configuration of Raft changed. */
interface Configuration {
  readonly voters: readonly string[]
  readonly votersOutgoing: readonly string[]
}

clusterTest('a cluster grows from one node to five', { nodes: 0 }, async (t, cluster) => {
  const n1 = await cluster.add('n1', { join: [], bootstrapExpect: 1 })
  const n2 = await cluster.add('n2', { join: [], bootstrapExpect: 0 })
  n1.start()
  n2.start()

  await t.test('a node that waits for a cluster is told over HTTP whom to join', async (t) => {
    await until(async () => (await n1.ask('/readyz')).status === 200, { why: 'the founder is ready' })
    await until(async () => (await n2.ask('/healthz')).status === 200, { why: 'the other one is up' })
    t.equal((await n2.ask('/readyz')).status, 503, 'it has no cluster')
    const nobody = await cluster.freePort()
    const refused = await n2.ask(`/v1/agent/join/127.0.0.1:${nobody}`, { method: 'PUT' })
    t.match(refused, { status: 500, text: /^cannot join through 127\.0\.0\.1:\d+: .*connection refused/ })
    const joined = await n2.ask(`/v1/agent/join/127.0.0.1:${n1.ports.mesh}`, { method: 'PUT' })
    t.match(joined, { status: 200, text: '' })
    t.match(
      await n2.json('/v1/agent/members'),
      [
        { Name: 'n1', Status: 1 },
        { Name: 'n2', Status: 1 },
      ],
      'listed with the answer',
    )
    const itself = await n2.ask(`/v1/agent/join/127.0.0.1:${n2.ports.mesh}`, { method: 'PUT' })
    t.equal(itself.status, 200, 'its own address is no mistake')
    await cluster.settled()
    t.same(
      (await n1.nodes()).map(({ name, status }) => [name, status]),
      [
        ['n1', 'alive'],
        ['n2', 'alive'],
      ],
    )
  })

  await t.test('a node that comes later joins and gets everything', async (t) => {
    const keys = Array.from({ length: 200 }, (_, i) => `many/${String(i).padStart(3, '0')}`)
    for (const [i, key] of keys.entries()) {
      if (!(await (i % 2 === 0 ? n1 : n2).put(key, `value of ${key}`))) t.fail(key)
    }
    const { clusterId } = await n1.status()
    const n3 = await cluster.add('n3')
    const started = runsMs()
    n3.start()
    await cluster.settled()
    const readyAfter = runsMs() - started
    t.ok(readyAfter < 10_000, `ready within 10 s: ${ms(readyAfter)}`)
    t.equal((await n3.status()).clusterId, clusterId, 'the same cluster')
    const found = await n3.json<string[]>('/v1/kv/many/?keys&stale')
    t.strictSame(found, keys, 'it has every key itself')
    t.equal(await n3.get('many/123'), 'value of many/123')
    t.equal(await n3.put('from/n3', 'written'), true)
    t.equal(await n1.get('from/n3'), 'written')
    // Four voters survive no more failures than three, so the fourth node gets a vote only together with the fifth.
    const n4 = await cluster.add('n4')
    const n5 = await cluster.add('n5')
    await cluster.start([n4, n5])
    // During the change the old voters still count. Two of them may die only when it is over.
    for (const agent of cluster.agents) {
      await until(
        () => {
          const [last] = agent
            .log()
            .flatMap(({ configuration }) => configuration ?? [])
            .slice(-1) as Configuration[]
          return last?.voters.length === 5 && last.votersOutgoing.length === 0
        },
        { why: () => [`${agent.name} counts five voters and no old ones`, n1.nodes()] },
      )
    }
    await Promise.all([n1.kill(), n2.kill()])
    const left = await until(
      async () => {
        return (await n5.put('five', 'x')) && n5
      },
      { why: 'three of five write on' },
    )
    t.equal(await left.get('five'), 'x')
    t.comment(`n3 ready ${ms(readyAfter)} after its start`)
  })

  await t.test('leave answers when the others know', async (t) => {
    const [n3, n4, n5] = cluster.agents.slice(2)
    t.match(await n5?.ask('/v1/agent/leave', { method: 'PUT' }), { status: 200 })
    const seen = (await Promise.all([n3?.nodes(), n4?.nodes()])).flat()
    t.ok(seen.some((node) => node?.name === 'n5' && node.status === 'left'))
  })
})
