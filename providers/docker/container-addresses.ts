import type {
  Catalog,
  CatalogInstance,
  Endpoint,
  MappedCatalog,
  ServiceMap,
} from '../../discovery/catalog/types.ts'
import { ImmutableMap } from '../../runtime/immutable-map.ts'
import type { HostBridges } from '../reach/host-bridges.ts'

/** What the Traefik view reads. */
type Instances = MappedCatalog & Pick<Catalog, 'node'>

/** This node and its bridges. */
export interface Here {
  readonly node: string
  readonly bridges: Pick<HostBridges, 'version' | 'bridgeTo' | 'isHere'>
}

/** The address at which a port of a container is announced, unless that is the address of its node or comes from a label. */
export function containerAddress(
  { node, service }: CatalogInstance,
  endpoint = service.endpoints?.[0],
): string | null {
  if (service.source?.kind !== 'docker' || service.labels?.['constellation.address'] !== undefined)
    return null
  return endpoint === undefined || ['', node.record.address].includes(endpoint.address)
    ? null
    : endpoint.address
}

/** The bridge of this host into which a port of another host's container would lead, by default its main port; else null. */
export function wrongBridge(
  instance: CatalogInstance,
  { node, bridges }: Here,
  endpoint?: Endpoint,
): string | null {
  const { record } = instance.node
  const address = record.name === node ? null : containerAddress(instance, endpoint)
  return address === null || bridges.isHere(record.address) ? null : bridges.bridgeTo(address)
}

/**
 * The catalog as a proxy on this host may use it. Docker gives the bridges of all hosts the same subnets, so the address of
 * another host's container would lead to whichever container has it here. Such a port is marked as unreachable. Only this host
 * knows its bridges, and a proxy on the container's own host does reach it, so the catalog itself stays as it is.
 */
export function withoutWrongBridges(catalog: Instances, here: Here): Instances {
  const marked = new Map<string, readonly CatalogInstance[]>()
  let last: { readonly version: number; readonly given: ServiceMap; readonly shown: ServiceMap } | null = null
  return {
    node: (name) => catalog.node(name),
    byService() {
      const given = catalog.byService()
      const known = last?.version === here.bridges.version ? last : null
      if (known?.given === given) return known.shown
      if (known === null) marked.clear()
      for (const [name, all = []] of given.changesSince(known?.given ?? new ImmutableMap())) {
        const list = all.map((instance) => markedIn(instance, here))
        if (list.every((each, i) => each === all[i])) marked.delete(name)
        else marked.set(name, list)
      }
      const shown = marked.entries().reduce((map, [name, list]) => map.with(name, list), given)
      last = { version: here.bridges.version, given, shown }
      return shown
    },
  }
}

function markedIn(instance: CatalogInstance, here: Here): CatalogInstance {
  const before = instance.service.endpoints ?? []
  // Without its main port, the visitors of a container would be sent to its only other one.
  const ofMain = wrongBridge(instance, here)
  const endpoints = before.map((endpoint) => {
    const bridge = ofMain ?? wrongBridge(instance, here, endpoint)
    if (bridge === null) return endpoint
    return { ...endpoint, port: 0, problem: `on ${here.node} its address leads into the bridge ${bridge}` }
  })
  if (endpoints.every((each, i) => each === before[i])) return instance
  return { ...instance, service: { ...instance.service, endpoints } }
}
