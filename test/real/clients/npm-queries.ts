import type { Test } from 'tap'
import type { Seat } from './npm-seat.ts'

/** Every method of `query`. Each agent is an instance of the service `consul`. */
export async function queries(t: Test, { consul }: Seat): Promise<void> {
  const { ID } = await consul.query.create({
    name: 'agents',
    service: { service: 'consul', onlypassing: true, tags: ['!old'], failover: { nearestn: 2 } },
    dns: { ttl: '10s' },
  })
  const stored = { ID, Name: 'agents', Service: { Tags: ['!old'], Failover: { NearestN: 2 } } }
  t.has(await consul.query.get(ID), stored)
  t.has(await consul.query.list(), [stored])
  t.equal(await consul.query.explain('agents'), undefined, 'the client takes the answer for a list')
  const agent = { Service: { Service: 'consul' } }
  t.has(await consul.query.execute(ID), { Nodes: [agent, agent, agent], DNS: { TTL: '10s' } })
  await consul.query.update({ query: ID, name: 'agents', service: { service: 'none' } })
  t.has(await consul.query.execute('agents'), { Service: 'none', Nodes: [] })
  await consul.query.destroy(ID)
  await t.rejects(consul.query.execute('agents'), { statusCode: 404 })
}
