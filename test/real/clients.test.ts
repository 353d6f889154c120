// @long: run by `npm run test:long`

import t from 'tap'
import { until } from '../until.ts'
import { runCli } from './cli.ts'
import { Cluster, ms } from './cluster.ts'

const ENV = { CONSTELLATION_CLUSTER_VOTERS: '3', CONSTELLATION_CLUSTER_LEARNERS: '0' }

void t.test(
  'a node beyond voters and learners is a client that serves everything',
  { timeout: 60_000 },
  async (t) => {
    const cluster = await Cluster.create(t)
    await cluster.addFounders(['n1', 'n2', 'n3'], () => ({ env: ENV }))
    await cluster.start()
    const client = await cluster.add('n4', { env: ENV })
    client.start()
    await cluster.settled()
    const { role, clusterId, feed } = await client.status()
    t.equal(role, 'client')
    t.equal((await client.ask('/readyz')).status, 200)
    const leader = await cluster.leader()
    t.equal(clusterId, (await leader.status()).clusterId)
    t.not(feed?.feeder, leader.name)
    const feeder = await until(
      async () => {
        const row = (await leader.nodes()).find(({ name }) => name === 'n4')
        const told = (await client.status()).feed?.feeder
        return row?.role === 'client' && row.fedBy === told && told
      },
      { why: 'the others say so' },
    )
    const status = await runCli(client, ['raft', 'status'])
    t.match(status.out, new RegExp(`^role: +client\n(.*\n)*fed by: +${feeder}\nlag: +\\d+ entries\n`, 'm'))

    t.equal(await client.put('k', '1'), true)
    for (const agent of cluster.agents) t.equal(await agent.get('k'), '1', agent.name)
    t.equal(await leader.put('k', '2'), true)
    t.equal(await client.get('k', '&consistent'), '2', 'read right after a write elsewhere')

    const index = (await client.ask('/v1/kv/k')).headers['x-consul-index']
    const blocked = client.ask(`/v1/kv/k?raw&index=${index}&wait=20s`, { timeoutMs: 25_000 })
    t.equal(await leader.put('other', '1'), true)
    t.equal(await leader.put('k', '3'), true)
    const woken = await blocked
    t.equal(woken.text, '3')
    t.ok(woken.ms < 10_000, `the blocking query answers with the change: ${ms(woken.ms)}`)

    const killed = cluster.agent((await client.status()).feed?.feeder ?? '')
    const killedAt = performance.now()
    await killed.kill()
    for (let i = 0; i < 5; i++) {
      t.equal(await until(() => client.put('after', `${i}`), { why: 'a write' }), true)
      t.equal(await until(() => client.get('after'), { why: 'a read' }), `${i}`)
    }
    t.comment(`five writes and reads after the death of ${killed.name}: ${ms(performance.now() - killedAt)}`)
    t.not((await client.status()).feed?.feeder, killed.name)

    await client.kill()
    client.start()
    await until(
      async () => {
        const now = await client.status()
        return now.role === 'client' && now.ready && now.clusterId === clusterId
      },
      { why: 'it is a client again' },
    )
    t.equal(await client.get('after'), '4')
    const { code, ms: took } = await client.stop()
    t.equal(code, 0)
    t.ok(took < 9000, `it stops in order: ${ms(took)}`)
  },
)
