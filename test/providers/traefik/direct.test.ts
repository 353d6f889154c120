import t from 'tap'
import { withDirectPlaces } from '../../../providers/traefik/view/direct.ts'

const DIRECT = { tag: 'a', value: new Map([['127.8.0.1:8514', '172.18.0.200:80']]) }
const [HERE, THERE] = [{ url: 'http://127.8.0.1:8514' }, { url: 'http://127.8.0.10:8514' }]

function changed(served, added = {}) {
  const objects = Object.entries(served).map(([kind, all]) => [
    kind,
    Object.entries(all).map(([name, value]) => [name, { value }]),
  ])
  return withDirectPlaces(new Map(objects), DIRECT, { tag: '', value: added }).value
}

t.test('only the servers and logins at the tunnels of this host change', async (t) => {
  const balancer = (...servers) => ({ loadBalancer: { servers, passHostHeader: false } })
  const login = (place) => ({ forwardAuth: { address: `http://ann:pw@${place}/auth?to=127.8.0.1:8514` } })
  t.same(
    changed(
      {
        'http.services': {
          web: balancer({ ...HERE, weight: 2 }, THERE),
          far: balancer(THERE),
          mix: { weighted: {} },
        },
        'tcp.services': { db: balancer({ address: '127.8.0.1:8514' }) },
      },
      { middlewares: { door: login('127.8.0.1:8514'), other: { compress: {} } } },
    ),
    {
      services: { web: balancer({ url: 'http://172.18.0.200:80', weight: 2 }, THERE) },
      'tcp.services': { db: balancer({ address: '172.18.0.200:80' }) },
      middlewares: { door: login('172.18.0.200:80'), other: { compress: {} } },
    },
  )
})

t.test('copies to which visitors are tied keep the same URL in each Traefik', async (t) => {
  const services = {
    cookie: { loadBalancer: { servers: [HERE, THERE], sticky: { cookie: {} } } },
    hashed: { loadBalancer: { servers: [HERE, THERE], strategy: 'hrw' } },
    alone: { loadBalancer: { servers: [HERE], sticky: { cookie: {} } } },
  }
  t.same(Object.keys(changed({ 'http.services': services }).services), ['alone'])
})
