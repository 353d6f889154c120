import { LIMITS } from '../../../../discovery/catalog/limits.ts'
import { withTunnels } from '../../../../providers/compose/tunnels.ts'
import { translate } from '../../../../providers/docker/catalog/translate.ts'
import { wayTo } from '../../../../providers/reach/dialer.ts'
import { routeCoverage } from '../../../../providers/reach/gate/coverage.ts'
import { GATE_LABEL } from '../../../../providers/reach/wishes.ts'
import { renderTraefik } from '../../../../providers/traefik/document/render.ts'
import { service } from '../../../discovery/catalog/fixtures.ts'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'
import { container, OPTIONS } from '../../docker/fixtures.ts'
import { FakeCatalog, instance } from '../../traefik/fixtures.ts'
import { hosts, serve } from '../hosts.ts'
import { gated, ManualConfirmer, OK, POST, watched } from './scene.ts'

const SERVER = 'traefik.http.services.web.loadbalancer.server'
const PUBLISHED = { ports: { '80/tcp': ['0.0.0.0:8080'] } }
const labelled = (labels = {}) => ({ 'traefik.enable': 'true', [GATE_LABEL]: 'shop', ...labels })

/** The instance of a labelled container on a host whose tunnels are off. */
function copyOf(labels = {}, parts: object = PUBLISHED) {
  const options = { ...OPTIONS, routableNetworks: new Set(['overlay']), lookUp: () => container(PUBLISHED) }
  const made = translate(container({ exposed: ['80/tcp'], labels: labelled(labels), ...parts }), options)
  return {
    ...instance({}),
    service: withTunnels({ ...made.service, id: 'web' }, { node: 'n1', address: '10.0.0.1' }),
  }
}

function hostsInDocument(copy: ReturnType<typeof copyOf>): string[] {
  const { body } = renderTraefik(
    new FakeCatalog([copy]),
    {
      entryPoints: [],
      domain: 'example.com',
      retries: true,
    },
    { local: 'n1' },
  )
  return [...new Set(body.matchAll(/"url":"\w+:\/\/([^:"]+)/g).map(([, host]) => host))]
}

t.test('a covered route leads only to the gate, however else the port can be reached', async (t) => {
  const shapes = [
    {},
    PUBLISHED,
    { ports: { '80/tcp': ['127.0.0.1:80'] } },
    { mode: 'host' },
    { mode: 'container:vpn', networks: {} },
    { networks: { overlay: '10.9.0.2' } },
  ]
  for (const labels of [
    {},
    { [`${SERVER}.port`]: '8080' },
    { [`${SERVER}.Scheme`]: 'http' },
    { 'traefik.http.services.web.loadbalancer.healthcheck.path': '/' },
    { 'constellation.tunnel': 'false' },
    { 'constellation.address': '10.0.0.7' },
    { 'constellation.network': 'bridge' },
    { 'constellation.local-first': 'true' },
  ])
    for (const shape of shapes) {
      const copy = copyOf(labels, shape)
      const [{ why, address }] = copy.service.tunnels
      const gaps = routeCoverage({ labels: labelled(labels) }).map(({ gap }) => gap)
      t.same([why, hostsInDocument(copy), gaps], ['gate', [address], [null]], JSON.stringify([labels, shape]))
    }
})

t.test('a port that has got no tunnel is not used at all', async (t) => {
  const copy = copyOf()
  const without = { ...copy, service: { ...copy.service, tunnels: undefined } }
  t.same([hostsInDocument(without), wayTo(without).kind], [[], 'none'])
})

t.test('too many labels do not push out that of the gate', async (t) => {
  const many = Array.from({ length: LIMITS.labels }, (_, at) => [`Traefik.docker.${at}`, 'x'])
  t.equal(copyOf(Object.fromEntries(many)).service.labels[GATE_LABEL], 'shop')
})

t.test('a route that is not covered says why, and keeps its way', async (t) => {
  for (const [code, labels] of [
    ['scheme', { [`${SERVER}.scheme`]: 'https' }],
    ['scheme', { [`${SERVER}.scheme`]: 'h2c' }],
    ['url', { [`${SERVER}.url`]: 'http://10.0.0.1:8080' }],
    ['tcp', { 'traefik.tcp.routers.ssh.rule': 'HostSNI(`*`)' }],
    ['udp', { 'traefik.udp.routers.dns.entrypoints': 'dns' }],
  ] as const) {
    t.match(routeCoverage({ labels }), [{ gap: { code } }])
    t.equal(copyOf(labels).service.tunnels, undefined)
    t.same(hostsInDocument(copyOf(labels)), ['tcp', 'udp'].includes(code) ? [] : ['10.0.0.1'])
  }
})

t.test('each router is judged by the servers below it', async (t) => {
  const labels = {
    [`${SERVER}.port`]: '80',
    'traefik.http.services.rpc.loadbalancer.server.scheme': 'h2c',
    'traefik.http.routers.a.service': 'web@docker',
    'traefik.http.routers.a.rule': 'Host(`a`)',
    'traefik.http.routers.b.service': 'rpc',
    'traefik.http.routers.c.service': 'old@file',
  }
  t.match(routeCoverage({ labels, publishedPorts: [80] }), [
    { router: 'a', rule: 'Host(`a`)', gap: null, bypass: /port 80 is also published/ },
    { router: 'b', gap: { code: 'scheme' } },
    { router: 'c', gap: { code: 'elsewhere' } },
  ])
  t.equal(routeCoverage({ labels, publishedPorts: [22] })[0].bypass, null)
  t.match(routeCoverage({ labels, networkMode: 'host' })[0].bypass, 'open on the host')
  t.match(routeCoverage({ labels, networkMode: 'service:vpn' })[0].bypass, 'may publish its port')
  t.same(routeCoverage({ labels: { ...labels, 'traefik.enable': 'false' } }), [])
})

for (const [at, where] of ['the same host', 'another host'].entries())
  t.test(`through a tunnel to ${where}`, async (t) => {
    const { all, announce } = await hosts(t, ['a', 'b'])
    const { port, sockets } = await serve(t, (socket) => socket.on('data', () => socket.write(OK)))
    const plain = await announce(all[at], 'web', { ...gated(port), labels: { 'traefik.enable': 'true' } })
    const post = async () => {
      const client = watched(plain.dial(plain.retryPort))
      await client.send(POST)
      return client
    }
    const before = await post()
    await until(() => before.text === OK)
    all[at].local.putService(service('web', gated(port)))
    await until(() => before.end === 'reset', { why: 'a connection from before the label ends' })

    const early = await post()
    await until(() => early.end === 'fin')
    t.match(early.text, /^HTTP\/1.1 504/, 'nothing is acknowledged without a confirmer')

    const confirmer = new ManualConfirmer()
    all[at].views.writeConfirmer = confirmer
    const held = await post()
    await until(() => confirmer.calls.length === 1)
    for (const socket of sockets) socket.destroy()
    all[at].local.putService(service('web', { tags: [] }))
    await until(async () => (await all[0].metric('listeners', { state: 'open' })) === 0)
    t.same([held.text, held.end], ['', ''])
    confirmer.calls[0].resolve()
    await until(() => held.end === 'fin')
    t.match(held.text, /^HTTP\/1.1 200.*ok$/s, 'a held answer outlives its container and its tunnel')
  })

t.test('a route through the gate falls back to no copy without it', async (t) => {
  const { all, announce } = await hosts(t, ['a', 'b'])
  const [dead, other] = [await serve(t, () => {}), await serve(t, (socket) => socket.end(OK))]
  dead.server.close()
  await announce(all[0], 'web', { ...gated(other.port), labels: { 'traefik.enable': 'true' } })
  const tunnel = await announce(all[1], 'web', gated(dead.port))
  const client = watched(tunnel.dial(tunnel.retryPort))
  await until(() => client.end !== '')
  t.same([client.end, other.sockets.size], ['reset', 0])
})
