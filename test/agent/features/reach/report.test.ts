import t from 'tap'
import { reachText } from '../../../../agent/features/reach/report/command.ts'
import { portsOf, type ReportingNode } from '../../../../agent/features/reach/report/ports.ts'
import { reachReport } from '../../../../agent/features/reach/report/report.ts'
import type { Endpoint, ServiceInstance, Tunnel } from '../../../../discovery/catalog/types.ts'
import { service } from '../../../discovery/catalog/fixtures.ts'
import {
  answering,
  closedPort,
  next,
  proxyOfA,
  writtenCatalog,
} from '../../../providers/reach/any/fixture.ts'

const REPORTER: ReportingNode = {
  node: 'a',
  hasTunnels: false,
  listenCodes: new Map(),
  isBeyondNat: () => false,
  via: () => null,
}
const CLOSED: Endpoint = {
  name: '80/tcp',
  protocol: 'tcp',
  containerPort: 80,
  address: '',
  port: 0,
  problem: 'publish it',
}
const TUNNEL: Tunnel = { containerPort: 80, address: '127.64.0.9', port: 8513, why: 'unpublished' }
const ROUTED = { 'traefik.enable': 'true' }
const BEHIND_NAT = { isBeyondNat: () => true }

function ports(more: Partial<ServiceInstance>, reporter: Partial<ReportingNode> = {}) {
  const { catalog, put } = writtenCatalog()
  put('b', [service('web', more)], [], '10.0.0.2')
  return portsOf(catalog.instances('web')[0], { ...REPORTER, ...reporter })
}

t.test('each port has its way', async (t) => {
  const published = { ...CLOSED, containerPort: 443, port: 8443, problem: undefined }
  const udp = { ...CLOSED, protocol: 'udp' } as const
  t.match(ports({ endpoints: [CLOSED, published, udp], tunnels: [TUNNEL] }, { via: () => 'c' }), [
    { port: 80, way: 'tunnel', address: '127.64.0.9:8513', via: 'c', why: /not published/, problem: null },
    { port: 443, way: 'direct', address: '10.0.0.2:8443', via: null },
    { port: 80, protocol: 'udp', way: 'none', address: null, why: /UDP has no tunnel addresses/ },
  ])
  t.match(ports({ address: 'fd00::2' }, BEHIND_NAT), [{ way: 'direct', address: '[fd00::2]:80' }])
})

t.test('a port without a way says what would give it one', async (t) => {
  const cases: [Partial<ServiceInstance>, Partial<ReportingNode>, RegExp][] = [
    [{ endpoints: [CLOSED], labels: ROUTED }, {}, /^publish it, or turn tunnels on/],
    [{ endpoints: [CLOSED] }, { hasTunnels: true }, /or ask for a tunnel with `constellation.tunnel=80`/],
    [{ endpoints: [CLOSED], labels: { 'constellation.tunnel': 'false' } }, {}, /change its label/],
    [{ endpoints: [CLOSED], labels: ROUTED }, { hasTunnels: true }, /may be too old/],
    [{ labels: ROUTED }, BEHIND_NAT, /behind NAT: turn tunnels on/],
    [{ address: '127.0.0.1' }, {}, /own host only.*service file/],
    [{ address: 'http://web' }, {}, /no IP address and no host name/],
    [{ port: 0 }, {}, /no port: register it with one/],
  ]
  for (const [more, reporter, why] of cases) t.match(ports(more, reporter), [{ way: 'none', why }])
})

t.test('a tunnel that this node cannot use says why', async (t) => {
  t.match(ports({ tunnels: [TUNNEL], tags: ['constellation.reach.nodes=c'] }), [
    { way: 'tunnel', problem: /a may not connect/ },
  ])
  const listenCodes = new Map([['127.64.0.9:8513', 'EADDRINUSE']])
  t.match(ports({ tunnels: [TUNNEL] }, { listenCodes }), [
    { problem: /a cannot listen there \(EADDRINUSE\)/ },
  ])
})

t.test('the tables show names, connections and breakers', async (t) => {
  const { proxy, catalog, copy, client } = await proxyOfA(t)
  await copy('a', await closedPort(t), 'replica')
  await copy('b', (await answering(t, 'b')).port, 'replica')
  await next(await client('', 'x'))
  const report = reachReport({ ...REPORTER, catalog, proxy, domain: 'home', shows: () => true })
  const one = reachText(report, true).join('\n')
  t.match(one, /^db\.any\.home +127\.[\d.:]+ +2 +1 +-$/m)
  t.match(one, /^primary\.db\.any\.home +\S+ +0 +0 +no copy has the tag$/m)
  t.match(one, /^db +a +replica +0 +open +it failed: cannot connect.*\ndb +b +replica +1 +closed +-$/m)
  t.match(reachText(report, false).at(-1), /^db +a .* open /, 'for all services only copies with a problem')
})
