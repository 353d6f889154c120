import type { CatalogInstance } from '../../../discovery/catalog/types.ts'
import { containerAddress, type Here, wrongBridge } from '../../../providers/docker/container-addresses.ts'
import { HostBridges } from '../../../providers/reach/host-bridges.ts'
import { Collector } from '../../../runtime/immutable-map.ts'
import { inTurns } from '../../../runtime/steps.ts'
import { listed } from '../../../runtime/words.ts'
import type { Host } from '../../contract/host.ts'
import { explained, type Finding } from '../../findings/finding.ts'
import type { FindingSource } from '../../findings/source.ts'
import { finding } from './codes.ts'

/** Usable containers of several hosts that are announced at one address. @param floating addresses that any host may have */
export function twiceFindings(
  instances: readonly CatalogInstance[],
  floating: readonly string[],
): readonly Finding[] {
  const usable = instances.filter(({ status }) => status !== 'critical')
  return [...Map.groupBy(usable, (each) => containerAddress(each))].flatMap(([address, all]) => {
    if (address === null || floating.includes(address)) return []
    // Several agents on one host share its containers.
    if (new Set(all.map(({ node }) => node.record.address)).size < 2) return []
    const nodes = [...new Set(all.map(({ node }) => node.record.name))].sort()
    return all.map(({ node, service }) =>
      finding('container-address-twice', {
        node: node.record.name,
        service: service.name,
        subject: service.id,
        ...explained(
          `"${service.name}" on ${node.record.name} shares its address`,
          `${listed(nodes)} each announce a container at ${address}`,
        ),
      }),
    )
  })
}

/** Usable containers of other hosts whose address leads into a bridge of this one. @param hasVisitors a Traefik asks this node */
export function bridgeFindings(
  instances: readonly CatalogInstance[],
  here: Here,
  hasVisitors: boolean,
): readonly Finding[] {
  return instances.flatMap((instance) => {
    const { node, service, status } = instance
    const bridge = status === 'critical' ? null : wrongBridge(instance, here)
    if (bridge === null) return []
    return finding('container-address-local', {
      node: node.record.name,
      service: service.name,
      // Of several findings with one id only the first counts, and a warning must not take the place of a failure.
      subject: hasVisitors ? service.id : `${service.id}:no-traefik`,
      severity: hasVisitors ? 'fail' : 'warn',
      ...explained(
        `${here.node} cannot reach "${service.name}" on ${node.record.name}`,
        `on ${here.node}, ${service.address} leads into the bridge ${bridge}`,
      ),
    })
  })
}

/** The addresses of the containers of all hosts. A node without an engine judges them too. */
export function addressSources(host: Host): readonly FindingSource[] {
  const { store } = host.catalog
  const here = { node: host.node, bridges: new HostBridges(host.clock) }
  const containers = new Collector((all: readonly CatalogInstance[]) =>
    all.filter((each) => containerAddress(each) !== null),
  )
  const announced = () => inTurns(containers.from(store.byService()))
  return [
    { isShared: true, find: async () => twiceFindings(await announced(), host.config().addresses.floating) },
    { find: async () => bridgeFindings(await announced(), here, host.views.traefik?.isPolled() === true) },
  ]
}
