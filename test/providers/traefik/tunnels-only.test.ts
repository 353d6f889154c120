import t from 'tap'
import { BRIDGE_RANGE, parseRange } from '../../../providers/reach/addresses.ts'
import { renderTraefik } from '../../../providers/traefik/document/render.ts'
import { FakeCatalog, instance } from './fixtures.ts'
import { viewOf } from './views.ts'

const RENDER = {
  entryPoints: [],
  domain: 'example.com',
  tunnelsOnly: { range: parseRange(BRIDGE_RANGE), suffix: '.any.constellation' },
}
const ROUTED = { 'traefik.enable': 'true' }
const to = (url: string) => ({ 'traefik.http.services.web.loadbalancer.server.url': url })
const asking = (url: string) => ({
  ...to('https://10.9.9.9'),
  'traefik.http.routers.web.middlewares': 'login',
  'traefik.http.middlewares.login.forwardauth.address': url,
})
const render = (labels: Record<string, string>) =>
  renderTraefik(new FakeCatalog([instance({ labels })]), RENDER)

t.test('nothing in the document leads to another host in clear text', async (t) => {
  const raw = [
    { 'traefik.tcp.routers.web.rule': 'HostSNI(`*`)' },
    { 'traefik.udp.routers.web.entrypoints': 'dns' },
  ]
  for (const labels of [ROUTED, to('http://10.0.0.1'), asking('http://10.0.0.1'), ...raw]) {
    const { body, problems } = render(labels)
    t.notMatch(body, '10.0.0.1', JSON.stringify(labels))
    t.ok(problems.some(({ code }) => code === 'unencrypted'))
  }
  t.equal(render(asking('http://10.0.0.1')).counts.routers, 0, 'no route stays without its login')
})

t.test('TLS, loopback and the addresses of the agent stay', async (t) => {
  for (const url of [
    'https://10.0.0.1',
    'http://127.0.0.1:3000',
    'http://198.18.0.9:8513',
    'http://a.any.constellation:8513',
  ])
    for (const { body, problems } of [render(to(url)), render(asking(url))])
      t.same([body.includes(url), problems], [true, []], url)
})

t.test('the guard against mass losses keeps no direct server', async (t) => {
  const view = viewOf(
    new FakeCatalog(['a', 'b', 'c', 'd'].map((service) => instance({ service, labels: ROUTED }))),
  )
  t.equal((await view.latest()).counts.servers, 4)
  view.configure({ render: RENDER, guard: { percent: 50, holdMs: 60_000 }, settleMs: 0 })
  t.equal((await view.latest()).counts.servers, 0)
})
