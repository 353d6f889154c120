import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { createServer as createTlsServer } from 'node:tls'
import real, { type Test } from 'tap'
import {
  emptyRouteFindings,
  serverSources,
} from '../../../../agent/features/traefik/findings/server-findings.ts'
import { traefikOptions } from '../../../../agent/features/traefik/options.ts'
import { maintenanceCheck } from '../../../../discovery/health/maintenance.ts'
import { contributionOf } from '../../../../providers/traefik/instance/contribution.ts'
import { ImmutableMap } from '../../../../runtime/immutable-map.ts'
import { certificate } from '../../../discovery/health/certificate.ts'
import { type InstanceSpec, instance } from '../../../providers/traefik/fixtures.ts'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'
import { localCluster } from '../../local-cluster.ts'
import { TRAEFIK_DEFAULTS } from '../../tables.ts'

const RULE = { 'traefik.http.routers.web.rule': 'Host(`www.example.com`)' }
const SCHEME = 'traefik.http.services.web.loadbalancer.server.scheme'
const copy = (spec: InstanceSpec = {}, labels: Record<string, string> = {}) =>
  contributionOf(
    instance({ nodeAddress: '127.0.0.1', labels: { ...RULE, ...labels }, ...spec }),
    traefikOptions(TRAEFIK_DEFAULTS).render,
  )

/** A server on loopback that treats each request so. */
async function server(t: Test, treat: (socket: Socket) => void) {
  const requests: string[] = []
  const listener = createServer((socket) => {
    socket.on('error', () => {})
    socket.once('data', (chunk) => {
      requests.push(String(chunk))
      treat(socket)
    })
  })
  await once(listener.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => void listener.close())
  return { port: (listener.address() as AddressInfo).port, requests, listener }
}

const answering = (status: number) => (socket: Socket) => socket.end(`HTTP/1.1 ${status} X\r\n\r\n`)

/** `isAsked`: the command asks this node, and not another one. `meta`: that of another member. */
async function probed(
  contributions: readonly unknown[],
  { isPolled = true, isAsked = true, status = 'alive', meta = {} } = {},
) {
  const parts = new ImmutableMap().with('web', { services: ['web'], contributions })
  const traefik = { latest: async () => ({ parts }), isPolled: () => isPolled }
  const membership = { get: () => ({ status }), members: () => [{ meta }] }
  const sources = serverSources({ node: 'n2', membership }, traefik, 1000).filter(
    ({ isShared }) => isAsked || !isShared,
  )
  const found = await Promise.all(sources.map((source) => source.probe?.() ?? []))
  return found.flat().map(({ severity, code, seen }) => `${severity} ${code} ${seen}`)
}

t.test('a server that fails its visitors is named', async (t) => {
  const cases = [
    [() => {}, /^fail server-failing "web" on n1 .*no answer within 1 s$/],
    [(socket: Socket) => socket.resetAndDestroy(), /^warn server-failing .*closes the connection/],
    [(socket: Socket) => socket.end(), /^warn server-failing .*closes the connection/],
    [answering(502), /^warn server-failing .*answers 502/],
  ] as const
  for (const [treat, says] of cases)
    t.match(await probed([copy({ port: (await server(t, treat)).port })]), [says])
  const { port, listener } = await server(t, () => {})
  await once(listener.close(), 'close')
  t.match(await probed([copy({ port })]), [
    /^fail server-unreachable .*n2 cannot reach 127\.0\.0\.1:\d+ \(refused\)$/,
  ])
})

t.test('a copy whose HTTP check passes is no failure, whatever it does with HEAD /', async (t) => {
  const checked = async (treat: (socket: Socket) => void) => {
    const plain = copy({ port: (await server(t, treat)).port })
    return probed([{ ...plain, instance: { ...plain.instance, checks: [{ type: 'http' }] } }])
  }
  t.same(await checked(answering(502)), [])
  t.same(await checked((socket) => socket.end()), [], 'as nginx does with `return 444`')
  t.match(await checked(() => {}), [/^warn server-failing .*no answer within 1 s$/])
})

t.test('a node without a Traefik sends the request, but need not reach the server', async (t) => {
  const elsewhere = { isPolled: false, meta: { lb: 'floating' } }
  const { port, listener } = await server(t, (socket) => socket.end())
  t.match(await probed([copy({ port })], elsewhere), [/^warn server-failing /])
  await once(listener.close(), 'close')
  t.same(await probed([copy({ port })], elsewhere), [])
})

t.test('any other answer will do, and it is asked for as a visitor would', async (t) => {
  for (const status of [200, 302, 404, 501]) {
    const { port, requests } = await server(t, answering(status))
    t.same(await probed([copy({ port })]), [])
    t.match(requests, [
      /^HEAD \/ HTTP\/1\.1\r\nHost: www\.example\.com\r\n/,
      ...(status === 501 ? [/^GET \/ /] : []),
    ])
  }
})

t.test('an error is also found in a server without HEAD, and in one that has only a path', async (t) => {
  for (const status of [405, 501]) {
    const { port, requests } = await server(t, (socket) =>
      answering(requests.length === 1 ? status : 500)(socket),
    )
    t.match(await probed([copy({ port })]), [/^warn server-failing .*answers 500 to GET \/$/])
  }
  const { port } = await server(t, answering(507))
  const api = { 'traefik.http.routers.web.rule': 'Host(`www.example.com`) && PathPrefix(`/api`)' }
  t.match(await probed([copy({ port }, api)]), [/answers 507 to HEAD \/api$/])
  t.match(await probed([copy({ port }, { ...api, 'traefik.http.routers.web.middlewares': 'strip@file' })]), [
    /HEAD \/$/,
  ])
  const guarded = {
    'traefik.http.routers.web.middlewares': 'lan',
    'traefik.http.middlewares.lan.ipallowlist.sourcerange': '10.0.0.0/8',
  }
  t.match(
    await probed([copy({ port }, { ...api, ...guarded })]),
    [/HEAD \/api$/],
    'a guard leaves the path as it is',
  )
})

t.test('no request goes to what Traefik on this host would not send HTTP/1.1 to', async (t) => {
  const { port, requests } = await server(t, () => {})
  t.same(await probed([copy({ port })], { isPolled: false }), [], 'no Traefik anywhere')
  t.same(await probed([copy({ port })], { isAsked: false }), [], 'the node that is asked sends the request')
  t.same(await probed([copy({ port })], { status: 'suspect' }), [], 'its host is the finding')
  t.same(await probed([copy({ port, status: 'critical' })]), [], 'it is no server')
  t.same(
    await probed([copy({ port, nodeAddress: '127.0.0.2', address: '127.0.0.1' })]),
    [],
    'not the address of its node',
  )
  t.same(await probed([copy({ port }, { [SCHEME]: 'h2c' })]), [])
  t.same(requests, [])
})

real.test('an error is found behind TLS, and a demand for a client certificate is none', async (t) => {
  const files = certificate(t.testdir())
  if (files === null) return t.pass(t.name, { skip: 'needs openssl to make a certificate' })
  const found = async (options: object) => {
    const listener = createTlsServer({ ...files, ...options }, (socket) =>
      socket.on('error', () => {}).once('data', () => answering(500)(socket)),
    )
    await once(listener.listen(0, '127.0.0.1'), 'listening')
    t.teardown(() => void listener.close())
    return probed([copy({ port: (listener.address() as AddressInfo).port }, { [SCHEME]: 'https' })])
  }
  t.match(await found({}), [/^warn server-failing .*answers 500 to HEAD \/$/])
  t.same(await found({ requestCert: true }), [])
})

t.test('routes without a server are named if every copy was taken out', async (t) => {
  const seen = (...copies: ReturnType<typeof copy>[]) => emptyRouteFindings(copies).map(({ seen }) => seen)
  const out = copy({ cordoned: true })
  t.same(seen(out, copy({ node: 'n2' }, { 'constellation.drain': 'true' })), [
    'visitors of "web" get 503: it is taken out on n1 and n2',
  ])
  t.same(seen(out, copy({ node: 'n2' })), [])
  t.same(seen(copy({ status: 'critical' })), [], 'its check is the finding')
  t.same(seen(out, copy({ service: 'web2' })), [], 'another service has its rule')
  t.same(seen(copy({ cordoned: true, labels: {} })), [], 'it has no route')
  t.match(seen({ ...out, gone: true }), [/it has ended/])
  t.same(seen({ ...copy({}, { 'constellation.project': 'shop' }), gone: true }), [], 'its project tells')
  const aside = (reason, fields = {}) => {
    const own = copy({}, { 'constellation.project': 'shop' })
    return {
      ...own,
      excluded: reason,
      instance: { ...own.instance, checks: [{ ...maintenanceCheck('web', reason), ...fields }] },
    }
  }
  t.same(seen(aside('draining', { isSetAside: true })), [], 'its project drains it before a stop')
  t.match(seen(aside('by hand')), [/it is taken out/])
})

t.test('status names a service whose last copy is gone', async (t) => {
  const { n1 } = await localCluster(t, ['n1'])
  const Tags = Object.entries(RULE).map((label) => label.join('='))
  await n1.put('/v1/agent/service/register', { Name: 'web', Port: 80, Tags })
  await until(async () => (await n1.ask('/v1/kv/constellation/traefik/service/web')).status === 200)
  t.notMatch((await n1.run('status')).out, /no-server/)
  await n1.put('/v1/agent/service/deregister/web')
  t.match(
    (await n1.run('status')).out,
    /^warn +traefik +visitors of "web" get 503: it has ended or was removed on n1, .*\[no-server\]$/m,
  )
  t.match(await n1.run('status'), { code: 0, out: /^web is stopped: on n1 it has ended or was removed/ })
  await n1.put('/v1/agent/service/register', { Name: 'web', Port: 80, Tags, Check: { TTL: '1h' } })
  t.match((await n1.run('status')).out, /^web is down: on n1 it is critical/)
  await n1.put('/v1/agent/check/pass/service:web')
  t.match((await n1.run('status')).out, /^cluster /)
})

t.test('a copy behind a tunnel is asked at the port that leads to no other copy', async (t) => {
  const { port, requests } = await server(t, answering(502))
  const tunnelled = (labels = {}) => {
    const plain = instance({ labels: { ...RULE, ...labels } })
    const tunnels = [{ containerPort: 8080, address: '127.0.0.1', port, retryPort: 1, why: 'nat' }]
    return contributionOf(
      { ...plain, service: { ...plain.service, tunnels } },
      { entryPoints: [], retries: true },
    )
  }
  t.match(await probed([tunnelled()]), [/^warn server-failing .*answers 502/])
  t.same(await probed([tunnelled({ 'constellation.reach.nodes': 'n3' })]), [])
  t.equal(requests.length, 1)
})
