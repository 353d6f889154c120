import type { Catalog, CatalogInstance } from '../../../discovery/catalog/types.ts'
import { hasTag } from '../../../discovery/dns/instances.ts'
import { nodeMeta } from '../../http/consul/json.ts'
import { instancesOf } from '../../http/reads/catalog-lookups.ts'
import type { ServiceQuery } from './query.ts'

/** The healthy instances that a query asks for, sorted by node and id. */
export function matchingInstances(catalog: Catalog, query: ServiceQuery): readonly CatalogInstance[] {
  const tags = (query.Tags ?? []).map((tag) => tag.toLowerCase())
  return instancesOf(catalog, query.Service).filter(
    (instance) =>
      isHealthy(instance, query) &&
      // No proxy of a service mesh can be registered.
      (!query.Connect || instance.service.connectNative === true) &&
      (query.NodeMeta === null || hasAll(nodeMeta(instance.node.record), query.NodeMeta)) &&
      (query.ServiceMeta === null || hasAll(instance.service.meta, query.ServiceMeta)) &&
      tags.every((tag) => (tag.startsWith('!') ? !hasTag(instance, tag.slice(1)) : hasTag(instance, tag))),
  )
}

function isHealthy({ checks }: CatalogInstance, { OnlyPassing, IgnoreCheckIDs }: ServiceQuery): boolean {
  return checks.every(
    ({ id, status }) =>
      status === 'passing' || (status === 'warning' && !OnlyPassing) || IgnoreCheckIDs?.includes(id),
  )
}

function hasAll(meta: Readonly<Record<string, string>>, wanted: Readonly<Record<string, string>>): boolean {
  return Object.entries(wanted).every(([key, value]) => meta[key] === value)
}
