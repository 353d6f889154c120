import { routeFindings } from '../../../agent/features/traefik/findings/rules.ts'
import { traefikOptions } from '../../../agent/features/traefik/options.ts'
import type { Finding } from '../../../agent/findings/finding.ts'
import { type Addresses, addressFindings } from '../../../agent/findings/rules/addresses.ts'
import type { DiskFacts, ResolverFacts } from '../../../agent/findings/rules/host.ts'
import { memberFindings } from '../../../agent/findings/rules/members.ts'
import { raftFindings } from '../../../agent/findings/rules/raft.ts'
import { type Dial, reachFindings } from '../../../agent/findings/rules/reach.ts'
import { type ReadinessState, readinessFindings } from '../../../agent/findings/rules/readiness.ts'
import { checkFindings } from '../../../agent/findings/rules/services.ts'
import type { RaftPeer } from '../../../consensus/client.ts'
import type { CatalogInstance } from '../../../discovery/catalog/types.ts'
import { endpointsOf } from '../../../providers/docker/catalog/endpoints.ts'
import type { Container } from '../../../providers/docker/engine/container.ts'
import type { ContainerWishes } from '../../../providers/docker/labels/labels.ts'
import { renderContributions } from '../../../providers/traefik/document/render.ts'
import { contributionOf } from '../../../providers/traefik/instance/contribution.ts'
import { instance } from '../../providers/traefik/fixtures.ts'
import { check } from '../cluster/session-invalidation/catalog-fixture.ts'
import { FakeConsensus } from '../http/fake-consensus.ts'
import { TRAEFIK_DEFAULTS } from '../tables.ts'

/* What the rules find in a cluster of n1 to n4, as n4 sees it. */

export const SEED = '10.0.0.1:7946'
export const DISK: DiskFacts = { path: '/srv/n1', freeBytes: 2 ** 30, medium: 'disk', isTrial: false }
export const ROUTED = { 'traefik.enable': 'true', 'traefik.http.routers.web.rule': 'Host(`a.example.com`)' }
export const RESOLVERS: ResolverFacts = {
  domain: 'constellation',
  listen: { host: '127.0.0.1', port: 8600 },
  looping: [],
  unresolved: { name: 'n1.node.constellation', file: '/etc/dnsmasq.conf' },
}

export function members(...failed: string[]) {
  return [1, 2, 3, 4].map((i) => ({
    name: `n${i}`,
    address: `10.0.0.${i}:7946`,
    status: failed.includes(`n${i}`) ? ('failed' as const) : ('alive' as const),
  }))
}

/** These hosts have failed. The voters are n2, n3 and the leader n4. */
export function silent(...failed: string[]): readonly Finding[] {
  const peers = ['n2', 'n3', 'n4'].map((id) => ({ id, voter: true }) as RaftPeer)
  const status = { ...new FakeConsensus().status(), id: 'n4', leader: 'n4', peers }
  return [
    ...memberFindings(members(...failed), 4),
    ...raftFindings(status, String, (id) => !failed.includes(id)),
  ]
}

export function readiness(
  own: Partial<ReadinessState> = {},
  raft: Partial<ReadinessState['status']> = {},
): readonly Finding[] {
  const status = { ...new FakeConsensus().status(), ...raft }
  return readinessFindings('n4', {
    status,
    isStopping: false,
    hasCaughtUp: true,
    hasCatalog: true,
    identityInUseAt: null,
    refusal: null,
    foreign: null,
    ...own,
  })
}

/** n4 has not got into the cluster. */
export function outside(own: Partial<ReadinessState> = {}): readonly Finding[] {
  return readiness({ hasCatalog: false, ...own }, { clusterId: null, leader: null })
}

export function addresses(own: Partial<Addresses>): readonly Finding[] {
  const join = [{ host: '10.0.0.1', ips: ['10.0.0.1'] }]
  return addressFindings({
    node: 'n4',
    interfaces: new Map([['10.0.0.4', 'eth0']]),
    advertised: '10.0.0.4',
    port: 7946,
    join,
    members: [],
    ...own,
  })
}

/** `address`: that of the target, if it is not the usual one. */
export function dials(
  ...made: [from: string, to: string, outcome: Dial['outcome'], more?: Partial<Dial> & { address?: string }][]
): readonly Finding[] {
  const all = made.map(([from, to, outcome, more]) => ({ from, to, outcome, ...more }))
  const targets = members().map((each) => ({
    ...each,
    address: all.find(({ to }) => to === each.name)?.address ?? each.address,
  }))
  return reachFindings({
    self: 'n4',
    clusterName: 'home',
    hasLeader: false,
    dials: all,
    targets: [...targets, { name: SEED, address: SEED, status: 'seed' }],
  })
}

/** Instances of one service, each with one check in its status. */
export function checked(instances: readonly CatalogInstance[], output: string): readonly Finding[] {
  const checks = instances.map(({ node, service, status }) => ({
    node: { ...node, record: { ...node.record, services: new Map([[service.id, service]]) } },
    check: { ...check('alive', status)[1], serviceId: service.id, output },
  }))
  return checkFindings({
    instances: () => instances,
    checksIn: (status) => checks.filter((each) => each.check.status === status),
  })
}

/** The container "web" on n1. The texts that the rules read come from the providers. `hostIp`: where port 80 is published, or `exposed`, or `none`. */
export function container(labels: Record<string, string>, hostIp: string): readonly Finding[] {
  const ports = hostIp === 'none' ? [] : [{ port: 80, protocol: 'tcp' }]
  const bindings = hostIp === 'exposed' ? [] : ports.map((port) => ({ ...port, hostIp, hostPort: 8080 }))
  const [main, endpoints] = endpointsOf(
    { ports, bindings, networks: [], networkMode: 'bridge' } as unknown as Container,
    { port: null, address: null, network: null, tags: [] } as unknown as ContainerWishes,
    { nodeAddress: '10.0.0.1', routableNetworks: new Set(), lookUp: () => undefined },
  )
  const plain = instance({
    node: 'n1',
    nodeAddress: '10.0.0.1',
    labels,
    port: main?.port ?? 0,
    status: main?.problem ? 'critical' : 'passing',
  })
  const web = { ...plain, service: { ...plain.service, endpoints } }
  const { render } = traefikOptions(TRAEFIK_DEFAULTS)
  const { problems } = renderContributions([contributionOf(web, render)], render, {})
  return [...checked([web], main?.problem ?? ''), ...routeFindings(problems, () => true)]
}
