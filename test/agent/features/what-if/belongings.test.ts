import t from 'tap'
import { traefikForecast } from '../../../../agent/features/traefik/forecast.ts'
import { belongingsOf } from '../../../../agent/features/what-if/belongings.ts'
import { setUp } from '../../../../agent/features/what-if/part.ts'
import { NAT_META } from '../../../../discovery/membership/nat.ts'
import { NodeReports } from '../../../../discovery/mesh/reports.ts'
import { hosts } from './fixtures.ts'

const dataDir = t.testdir()

/** Asks n3 what only one of three hosts has. Only n1 can be dead. */
function ask({ node = 'n1', status = 'alive', meta = {}, traefiks = [], etcd = undefined, configs = {} }) {
  const members = hosts({}, meta, meta)
  members[0].status = status
  const handlers = new Map()
  const polled = {
    pollers: traefiks.map((node) => ({ node, status: 200 })),
    missing: status === 'failed' ? ['n1'] : [],
  }
  const nodes = () => members.map((record) => ({ record }))
  const agents = members.map((member) => {
    const mesh = {
      id: member.id,
      onRequest: (_, handler) => handlers.set(member.id, handler),
      request: (to, _, payload) => handlers.get(to)(member.id, payload),
    }
    return {
      ...{
        belongings: [],
        views: {},
        routes: { add() {} },
        readiness: { complete: true },
        projectHosts: () => [],
      },
      reports: new NodeReports({ mesh }),
      config: () => ({ dataDir, snapshots: null, ...configs[member.name] }),
      membership: { local: () => member, members: () => members },
      client: { status: () => ({ leader: 'n3', peers: [], joint: null, draining: [], etcd }) },
      catalog: { store: { synced: true, services: () => new Map(), nodes } },
      forecasts: new Map([['traefik', async () => traefikForecast(polled)]]),
    }
  })
  agents.forEach(setUp)
  return belongingsOf(agents[2], { node, searchesDisk: true }, new AbortController().signal)
}
const list = async (cluster: object) => (await ask(cluster)).belongings

t.test('the only Traefik is needed until another host has one', async (t) => {
  t.match(await list({ traefiks: ['n1'] }), [{ state: 'needed', steps: [/setup --traefik/] }])
  t.match(await list({ traefiks: ['n1', 'n2'] }), [{ state: 'optional', steps: [/point the domains/] }])
  t.same(await list({ traefiks: ['n2'] }), [])
})

t.test('the visitors of a dead host are led elsewhere before it is forgotten', async (t) => {
  for (const status of ['failed', 'left']) {
    t.match((await ask({ status })).next, [/setup --traefik/, /point the domains/, /forget n1/])
    t.match((await ask({ status, traefiks: ['n2'] })).next, [/point the domains/, /forget n1/])
  }
  await t.rejects(ask({ node: 'n9' }), /there is no host/)
})

t.test('the only relay is needed', async (t) => {
  t.match(await list({ meta: NAT_META }), [{ state: 'needed', text: /the only relay/ }])
  t.same(await list({ meta: NAT_META, node: 'n2' }), [])
})

t.test('a member of etcd is needed, and unknown behind a loopback address', async (t) => {
  const at = (host: string) => list({ etcd: { endpoints: [{ url: `http://${host}:2379` }] } })
  t.match(await at('n1'), [{ state: 'needed', text: 'a member of etcd' }])
  t.same(await at('n2'), [])
  t.match(await at('127.0.0.1'), [{ state: 'unknown', text: /etcd/ }])
})

t.test('scheduled snapshots are needed until another host saves some', async (t) => {
  const n1 = { snapshots: { directory: '/saved' } }
  t.match(await list({ configs: { n1 } }), [{ state: 'needed', text: /\/saved/, steps: [/snapshots.every/] }])
  t.match(await list({ configs: { n1, n2: n1 } }), [{ state: 'optional', text: /\/saved/ }])
  t.same(await list({ configs: { n2: n1 } }), [])
})

t.test('a state that was set aside is listed', async (t) => {
  const n1 = { dataDir: t.testdir({ 'raft.set-aside': { '7.tgz': '' } }) }
  t.match(await list({ configs: { n1 } }), [{ state: 'optional', steps: [/on n1: .*inspect .*7.tgz/] }])
})
