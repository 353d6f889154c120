import type { Catalog, CatalogInstance, NodeRecord } from '../../../discovery/catalog/types.ts'
import { compareText } from '../../../runtime/text.ts'
import { reachWishes } from '../wishes.ts'

/** What is read of the catalog. */
export type ServiceCatalog = Pick<Catalog, 'services' | 'spellings' | 'instances'>

/** What the copies of a service ask of its one address. */
export interface AnyWish {
  /** The service as the catalog spells it. */
  readonly service: string
  readonly isNearest: boolean
  /** The lowest that a copy names; null if none does. */
  readonly port: number | null
  /** The tags that can be part of a DNS name, in lower case and sorted. */
  readonly tags: readonly string[]
}

const DNS_LABEL = /^[a-z0-9]([a-z0-9_-]{0,61}[a-z0-9])?$/

/** Every agent looks at each change of any service, so it goes through only the records that are new. */
const askingIn = new WeakMap<NodeRecord, readonly string[]>()

/** Whether a copy has `constellation.any`. */
export function asks({ service }: Pick<CatalogInstance, 'service'>): boolean {
  return reachWishes(service).any !== null
}

/** Names a copy among all of the cluster. */
export function copyKey({ node, service }: Pick<CatalogInstance, 'node' | 'service'>): string {
  return `${node.record.id} ${service.id}`
}

/** All copies of a service. Services that differ only in case count as one, as they do in DNS. */
export function copiesOf(catalog: ServiceCatalog, service: string): readonly CatalogInstance[] {
  return catalog.spellings('service', service).flatMap((name) => catalog.instances(name))
}

/** The services of which a copy has `constellation.any`, by their names in lower case. */
export function anyWishes(catalog: Pick<Catalog, 'nodes' | 'instances'>): ReadonlyMap<string, AnyWish> {
  const names = catalog
    .nodes()
    .flatMap(({ record }) =>
      askingIn.getOrInsertComputed(record, () =>
        [...record.services.values()].flatMap((service) => (asks({ service }) ? service.name : [])),
      ),
    )
  const all = [...new Set(names)].sort(compareText).flatMap((name) => catalog.instances(name).filter(asks))
  const wishes = new Map<string, AnyWish>()
  for (const [key, copies] of Map.groupBy(all, ({ service }) => service.name.toLowerCase())) {
    const each = copies.map(({ service }) => reachWishes(service))
    const ports = each.flatMap(({ anyPort }) => anyPort ?? [])
    const tags = copies.flatMap(({ service }) => service.tags.map((tag) => tag.toLowerCase()))
    wishes.set(key, {
      service: copies[0]?.service.name ?? key,
      isNearest: each.some(({ any }) => any === 'nearest'),
      port: ports.length === 0 ? null : Math.min(...ports),
      tags: [...new Set(tags)].filter((tag) => DNS_LABEL.test(tag)).sort(),
    })
  }
  return wishes
}
