import { pino } from 'pino'
import t from 'tap'
import { bridgeFindings, twiceFindings } from '../../../agent/features/docker/address-findings.ts'
import { traefikOptions } from '../../../agent/features/traefik/options.ts'
import { diagnose } from '../../../agent/findings/diagnosis.ts'
import type { CatalogInstance } from '../../../discovery/catalog/types.ts'
import { translate } from '../../../providers/docker/catalog/translate.ts'
import { withoutWrongBridges } from '../../../providers/docker/container-addresses.ts'
import { HostBridges } from '../../../providers/reach/host-bridges.ts'
import { TraefikView } from '../../../providers/traefik/view/view.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { TABLES, TRAEFIK_DEFAULTS } from '../../agent/tables.ts'
import { serviceMapOf } from '../../discovery/derived-catalog.ts'
import { instance } from '../traefik/fixtures.ts'
import { container, type InspectionParts, OPTIONS } from './fixtures.ts'

const route = (device: string, target: string, mask: string, gateway = '00000000') =>
  `${device}\t${target}\t${gateway}\t0001\t0\t0\t0\t${mask}\t0\t0\t0\n`
const ZERO = '0'.repeat(32)
const SIX = `fd180000000000000000000000000000 40 ${ZERO} 00 ${ZERO} 00000100 00000001 00000000 00000001  br-proxy\n`
const LAN = route('vmbr0', '00000000', '00000000', 'FE00000A') + route('vmbr0', '0000000A', '00FFFFFF')
/** 172.18.0.0/16 */
const PROXY = route('br-proxy', '000012AC', '0000FFFF')

/** n3, whose own address is on a bridge with a network card. */
function n3(routes: string) {
  const host = { routes, nowMs: 0 }
  const ports = { vmbr0: ['eth0', 'veth1a'], 'br-proxy': ['veth0f3c9d1'] }
  const bridges = new HostBridges(
    { now: () => host.nowMs },
    {
      routes: () => [LAN + host.routes, SIX],
      portsOf: (name) => ports[name] ?? null,
      addresses: () => ['10.0.0.3'],
    },
  )
  return { host, here: { node: 'n3', bridges } }
}

/** "web" on the host with this number, at `address` in a network that is listed as routable. */
function web(number: number, address: string, parts: InspectionParts = {}): CatalogInstance {
  const nodeAddress = `10.0.0.${number}`
  const { service } = translate(
    container({
      labels: { 'traefik.enable': 'true' },
      exposed: ['80/tcp'],
      networks: { proxy: address },
      ...parts,
    }),
    { ...OPTIONS, nodeAddress, routableNetworks: new Set(['proxy']) },
  )
  return { ...instance({ node: `n${number}`, nodeAddress }), service: { ...service, id: `web@n${number}` } }
}

function serversOn(here, ...instances: CatalogInstance[]): () => readonly string[] {
  const all = {
    index: 1,
    services: () => new Map([['web', []]]),
    instances: () => instances,
    node: () => undefined,
  }
  const map = serviceMapOf(all)
  const catalog = withoutWrongBridges({ ...all, byService: () => map }, here)
  const view = new TraefikView(traefikOptions(TRAEFIK_DEFAULTS), {
    catalog,
    clock: systemClock,
    log: pino({ level: 'silent' }),
  })
  return () => String(view.current().body).match(/(?<=http:\/\/)[^"]+/g) ?? []
}

t.test('only a bridge without a way to other hosts counts, and a narrower route goes first', async (t) => {
  const { bridges } = n3(PROXY + route('vmbr0', '000212AC', '00FFFFFF', '0200000A')).here
  t.same(
    ['172.18.0.3', 'fd18::3', '172.18.2.3', '10.0.0.77', '172.19.0.3', 'fd19::3', 'web.example.com'].map(
      (each) => bridges.bridgeTo(each),
    ),
    ['br-proxy', 'br-proxy', null, null, null, null, null],
  )
})

t.test('Traefik is not sent into a bridge of its own host for the container of another', async (t) => {
  const { host, here } = n3('')
  const servers = serversOn(here, web(1, '172.18.0.3'), web(2, '172.19.0.3'), web(3, '172.18.0.4'))
  t.same(servers(), ['172.18.0.3:80', '172.18.0.4:80', '172.19.0.3:80'], 'routed subnets keep working')
  Object.assign(host, { routes: PROXY, nowMs: 1000 })
  t.same(servers(), ['172.18.0.4:80', '172.19.0.3:80'], 'a new bridge counts without a change of the catalog')
})

t.test('a published port is used, but never in the place of the main port', async (t) => {
  const { here } = n3(PROXY)
  const published = web(1, '172.18.0.3', { exposed: ['443/tcp'], ports: { '80/tcp': ['0.0.0.0:8080'] } })
  const metrics = web(2, '172.18.0.3', { ports: { '9100/tcp': ['0.0.0.0:9100'] } })
  t.same(serversOn(here, published, metrics)(), ['10.0.0.1:8080'])
  t.same(
    serversOn({ ...here, node: 'n4' }, web(3, '172.18.0.4'))(),
    ['172.18.0.4:80'],
    'two agents on one host',
  )
})

t.test('one address on two hosts is one failure, and one in a bridge of another host is too', async (t) => {
  const shown = (instances: CatalogInstance[], hasVisitors = true, floating: string[] = []) =>
    diagnose(TABLES.codes, [
      ...twiceFindings(instances, floating),
      ...bridgeFindings(instances, n3(PROXY).here, hasVisitors),
    ]).findings.map(({ severity, code, seen }) => `${severity} ${code} ${seen}`)
  t.match(shown([web(1, '172.18.0.3'), web(2, '172.18.0.3')]), [
    /^fail container-address-twice .*n1 and n2 each announce a container at 172\.18\.0\.3$/,
  ])
  t.match(shown([web(1, '172.18.0.3')]), [
    /^fail container-address-local n3 cannot reach "web" on n1.*br-proxy$/,
  ])
  t.match(shown([web(1, '172.18.0.3')], false), [/^warn /])
  t.same(shown([web(1, '172.19.1.3'), web(2, '172.19.2.3')]), [], 'routed subnets')
  t.same(
    shown([web(1, '172.19.0.3'), { ...web(2, '172.19.0.3'), status: 'critical' }]),
    [],
    'an ended container',
  )
  const onFloating = (number: number) => web(number, '172.18.0.3', { ports: { '80/tcp': ['10.0.0.50:80'] } })
  t.same(shown([onFloating(1), onFloating(2)], true, ['10.0.0.50']), [], 'a port on the floating address')
})
