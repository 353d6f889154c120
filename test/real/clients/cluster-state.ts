import type { Test } from 'tap'
import { until } from '../../until.ts'
import type { Cluster } from '../cluster.ts'
import { npmConsul } from './npm-consul.ts'
import { rejects } from './npm-seat.ts'

const PUT = { method: 'PUT' } as const
const LABEL = 'traefik.http.routers.shop.rule=Host(`shop.example`)'

/** Deletes everything through a follower, as a program does that begins with an empty store, and compares what the cluster keeps. */
export async function clusterState(t: Test, cluster: Cluster): Promise<void> {
  const leader = await cluster.leader()
  const [follower, third] = cluster.others(leader)
  if (follower === undefined || third === undefined) throw new Error('there are no two followers')
  const consul = npmConsul(follower.ports.http)
  t.teardown(() => consul.destroy())
  const order = async (path: string, body: object = {}) => {
    const { status, text } = await follower.ask(path, { ...PUT, body: JSON.stringify(body) })
    if (status !== 200) throw new Error(`${path}: ${status} ${text}`)
  }

  await order('/v1/catalog/register', { Node: 'printer', Address: '192.0.2.7', Service: { Service: 'ipp' } })
  await order('/v1/operator/autopilot/configuration', { MinQuorum: 3 })
  await order('/v1/agent/service/register', { Name: 'shop', Port: 80, Tags: [LABEL] })
  await order(`/api/v1/nodes/${third.name}/cordon`)
  t.teardown(async () => {
    await order(`/api/v1/nodes/${third.name}/uncordon`)
    await order('/v1/agent/service/deregister/shop')
    await order('/v1/catalog/deregister', { Node: 'printer' })
  })
  const routes = 'constellation/traefik/service/shop'
  await until(() => consul.kv.get(routes), { why: 'the routes of the service are remembered' })
  const kept = async () => ({
    leases: (await leader.leases()).map(({ name, holder, fencingToken }) => ({ name, holder, fencingToken })),
    cordoned: (await leader.nodes()).filter(({ cordoned }) => cordoned).map(({ name }) => name),
    autopilot: await leader.json('/v1/operator/autopilot/configuration'),
    declared: await leader.json('/v1/catalog/node/printer'),
    routes: await consul.kv.get(routes),
  })
  const before = await until(
    async () => {
      const found = await kept()
      return found.leases.length > 1 && found.leases.every(({ holder }) => holder !== null) && found
    },
    { why: 'the leases are held' },
  )
  t.match(before, {
    cordoned: [third.name],
    autopilot: { MinQuorum: 3 },
    declared: { Services: { ipp: { ID: 'ipp' } } },
  })

  const users = ['app/a', 'config', 'constellation/mine', 'z']
  for (const key of users) await consul.kv.set(key, 'x')
  const keys = await consul.kv.keys('')
  t.ok(users.every((key) => keys.includes(key)))
  t.same(
    keys.filter((key) => key.startsWith('constellation/')),
    ['constellation/mine'],
  )
  t.equal(await consul.kv.del({ key: '', recurse: true }), true)
  t.same(await consul.kv.keys(''), [])
  t.equal(await leader.get('constellation/mine'), null)
  t.same(await kept(), before)

  const [lease] = before.leases
  const { ID: session } = await consul.session.create({ ttl: '10s' })
  const thief = { key: `constellation/lease/${lease?.name}`, value: 'me', acquire: session }
  await rejects(t, consul.kv.set(thief), { statusCode: 403, body: /^Permission denied: .*drain/ })
  await consul.session.destroy(session)
  t.same((await kept()).leases, before.leases)
}
