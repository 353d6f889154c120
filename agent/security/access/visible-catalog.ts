import { withOnlyServices } from '../../../discovery/catalog/node-view.ts'
import type { Catalog, CatalogInstance, CatalogNode, NodeCheck } from '../../../discovery/catalog/types.ts'
import type { Caller } from './caller.ts'

/**
 * The catalog as a caller may read it. As in Consul, an instance or a check needs the right on its node and on its service.
 * `onHidden` is called when something is left out of an answer.
 */
export function visibleCatalog(catalog: Catalog, caller: Caller, onHidden: () => void = () => {}): Catalog {
  if (caller.may('node:read') && caller.may('service:read')) return catalog
  const shows = (right: 'node:read' | 'service:read', name: string | undefined): boolean => {
    if (caller.may(right, name)) return true
    onHidden()
    return false
  }
  const showsNode = ({ record }: CatalogNode): boolean => shows('node:read', record.name)
  const showsCheck = ({ node, check: { serviceId } }: NodeCheck): boolean =>
    showsNode(node) && (serviceId === '' || shows('service:read', node.record.services.get(serviceId)?.name))
  const instances = remembering<readonly CatalogInstance[]>((all) =>
    all.filter(({ node, service }) => showsNode(node) && shows('service:read', service.name)),
  )
  const pruned = remembering((node: CatalogNode) => ({
    ...node,
    record: withOnlyServices(node.record, (name) => caller.may('service:read', name)),
  }))
  return {
    get index() {
      return catalog.index
    },
    get synced() {
      return catalog.synced
    },
    isOwnIndex: (index) => catalog.isOwnIndex(index),
    serviceIndex: (service) => catalog.serviceIndex(service),
    indexOf: (selector) => catalog.indexOf(selector),
    onChange: (selector, listener) => catalog.onChange(selector, listener),
    spellings: (kind, name) => catalog.spellings(kind, name).filter((each) => shows(`${kind}:read`, each)),
    nodes: () => catalog.nodes().filter(showsNode).map(pruned),
    node(name) {
      const node = catalog.node(name)
      return node !== undefined && showsNode(node) ? pruned(node) : undefined
    },
    services: () => new Map([...catalog.services()].filter(([name]) => shows('service:read', name))),
    instances: (service) => instances(catalog.instances(service)),
    instancesTagged: (service, tag) => instances(catalog.instancesTagged(service, tag)),
    instancesOn: (node) => instances(catalog.instancesOn(node)),
    checks: () => catalog.checks().filter(showsCheck),
    checksIn: (status) => catalog.checksIn(status).filter(showsCheck),
    checksOn: (node) => catalog.checksOn(node).filter(showsCheck),
  }
}

/** DNS keeps its own work for as long as the catalog answers with the same objects. */
function remembering<T extends object>(make: (from: T) => T): (from: T) => T {
  const made = new WeakMap<T, T>()
  return (from) => {
    const value = made.get(from) ?? make(from)
    made.set(from, value)
    return value
  }
}
