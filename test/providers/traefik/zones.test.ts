import t from 'tap'
import { FakeCatalog, type InstanceSpec, instance } from './fixtures.ts'
import { viewOf } from './views.ts'

const BALANCER = 'traefik.http.services.web.loadbalancer'

/** Copies on n1 to n`count`. The zone a has n1 and n2, and the zone b has n3. */
function cluster(specOf: (n: number) => InstanceSpec = () => ({}), count = 4) {
  const copies = Array.from({ length: count }, (_, at) =>
    instance({
      node: `n${at + 1}`,
      nodeAddress: `10.0.0.${at + 1}`,
      tags: ['traefik.enable=true'],
      ...specOf(at + 1),
    }),
  )
  const zones = new Map(Object.entries({ n1: 'a', n2: 'a', n3: 'b' }))
  const silent = new Set<string>()
  const view = viewOf(
    new FakeCatalog(copies),
    { entryPoints: [], retries: true },
    { zones: () => zones, silent: () => silent },
  )
  const services = async (local?: string) => JSON.parse(String((await view.latest(local)).body)).http.services
  const hosts = async (local?: string, name = 'web'): Promise<string> =>
    (await services(local))[name].loadBalancer.servers.map(({ url }) => /(\d+):8080/.exec(url)[1]).join()
  return { zones, silent, services, hosts }
}

t.test('a Traefik gets the copies of its zone, and follows a change of zones', async (t) => {
  // Large groups are rendered with a cache.
  for (const count of [4, 20]) {
    const { hosts, zones } = cluster(undefined, count)
    t.same([await hosts('n1'), await hosts('n3')], ['1,2', '3'])
    for (const local of ['n4', undefined]) t.equal((await hosts(local)).split(',').length, count)
    zones.set('n2', 'b')
    t.same([await hosts('n1'), await hosts('n3')], ['1', '2,3'])
  }
})

t.test('other zones take over from unhealthy and silent copies', async (t) => {
  const { hosts, silent } = cluster((n) => (n === 3 ? { status: 'critical' } : {}))
  t.equal(await hosts('n3'), '1,2,4')
  silent.add('n1').add('n2')
  t.equal(await hosts('n1'), '4')
  const checked = cluster(() => ({ labels: { [`${BALANCER}.healthcheck.path`]: '/' } }))
  const { service, fallback } = (await checked.services('n3')).web.failover
  t.same([await checked.hosts('n3', service), await checked.hosts('n3', fallback)], ['3', '1,2,4'])
})

t.test('labels come before zones', async (t) => {
  t.equal(
    await cluster((n) => ({ labels: { 'constellation.tier': n === 3 ? '1' : '0' } })).hosts('n3'),
    '1,2,4',
  )
  for (const labels of [
    { 'constellation.zone-first': 'false' },
    { 'constellation.weight': '2' },
    { [`${BALANCER}.sticky.cookie`]: 'true' },
  ])
    t.equal(await cluster(() => ({ labels })).hosts('n3'), '1,2,3,4', JSON.stringify(labels))
})
