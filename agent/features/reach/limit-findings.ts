import type { Catalog, CatalogInstance, MappedCatalog } from '../../../discovery/catalog/types.ts'
import type { CarriedTraffic } from '../../../providers/reach/traffic.ts'
import { mayConnect, reachWishes } from '../../../providers/reach/wishes.ts'
import { Collector } from '../../../runtime/immutable-map.ts'
import { inTurns } from '../../../runtime/steps.ts'
import { listed } from '../../../runtime/words.ts'
import { explained, type Finding } from '../../findings/finding.ts'
import type { FindingSource } from '../../findings/source.ts'
import { finding } from './codes.ts'

interface LimitCollaborators {
  readonly catalog: MappedCatalog & Pick<Catalog, 'instancesOn'>
  readonly traffic: Pick<CarriedTraffic, 'latelyBusy'>
  /** Whether a Traefik on this host sends visitors into the tunnels. */
  readonly hasVisitors: () => boolean
}

/** The limits of `constellation.reach.*` that turn clients away on this node, and those that have no effect. */
export function limitSource(
  node: string,
  { catalog, traffic, hasVisitors }: LimitCollaborators,
): FindingSource {
  const closed = new Collector((copies: readonly CatalogInstance[]) => shutOut(node, copies))
  return {
    find: async () => [
      ...traffic.latelyBusy().map((service) => busy(node, service)),
      ...catalog.instancesOn(node).flatMap(idleLimits),
      ...(hasVisitors() ? await inTurns(closed.from(catalog.byService())) : []),
    ],
  }
}

function busy(node: string, service: string | null): Finding {
  if (service !== null) {
    const texts = explained(
      `${node} has turned away connections to "${service}"`,
      'it had as many as constellation.reach.connections allows',
    )
    return finding('reach-busy', { node, service, subject: service, ...texts })
  }
  const remedy =
    'Raise `providers.reach.connections_max` there, and the limit of open files if it is low, or give the busiest service the label `constellation.reach.connections`.'
  return finding('reach-busy', {
    node,
    remedy,
    ...explained(`${node} has turned away connections`, 'its agent carried as much as it may'),
  })
}

/** Whoever has written such a label may believe that it protects the port. */
function idleLimits({ node: { record }, service, status }: CatalogInstance): readonly Finding[] {
  const { any, nodes, connectionsMax, bytesPerSecond } = reachWishes(service)
  const hasLimit = (nodes ?? connectionsMax ?? bytesPerSecond) !== null
  const isHidden = service.tunnels?.some(({ why, containerPort }) =>
    why === 'gate'
      ? service.endpoints?.some((each) => each.containerPort === containerPort && each.problem !== undefined)
      : why !== 'encryption',
  )
  if (!hasLimit || any !== null || isHidden || status === 'critical') return []
  const texts = explained(
    `constellation.reach.* of "${service.name}" on ${record.name} has no effect`,
    service.tunnels ? 'clients can bypass its tunnel' : 'it has no tunnel, and clients connect directly',
  )
  const remedy =
    'Stop publishing the port, so that it gets a tunnel; or use a firewall, and remove the label.'
  return [
    finding('reach-wish-wrong', {
      node: record.name,
      service: service.name,
      subject: `${service.id}:limits`,
      remedy,
      ...texts,
    }),
  ]
}

/** All hosts have the same routes, so the Traefik of a host that is not named has the server too. */
function shutOut(node: string, copies: readonly CatalogInstance[]): readonly Finding[] {
  const closed = copies.filter(
    ({ service, node: { record } }) =>
      service.tunnels?.some(({ retryPort }) => retryPort !== undefined) &&
      !mayConnect(service, node, record.name),
  )
  const service = closed[0]?.service.name
  if (service === undefined) return []
  const owners = listed([...new Set(closed.map((copy) => copy.node.record.name))])
  const texts = explained(
    `visitors of "${service}" get 502 from the Traefik on ${node}`,
    `constellation.reach.nodes on ${owners} does not name ${node}`,
  )
  return [finding('tunnel-forbidden', { node, service, subject: service, ...texts })]
}
