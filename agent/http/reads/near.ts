import type { FastifyRequest } from 'fastify'
import type { Catalog, CatalogNode } from '../../../discovery/catalog/types.ts'
import type { PeerId } from '../../../discovery/mesh/types.ts'
import { firstParam } from '../base/query.ts'
import type { CatalogContext } from '../collaborators.ts'
import { nodeNamed } from './catalog-lookups.ts'

/** Something on a node of the catalog. */
type Placed = { readonly node: CatalogNode }
type NearContext = Pick<CatalogContext, 'catalog' | 'membership'>

/**
 * Returns the sort that `?near=` asks for: by round trip time from a node, as the network coordinates estimate it. `near` is the
 * name of the node, `_agent` for this one, or `_ip` for the one the request came from. Nodes without a coordinate come last, and
 * equally near ones keep their order. If the node is unknown, nothing is sorted.
 */
export function nearestFirst(
  context: CatalogContext,
  request: FastifyRequest,
): <T extends Placed>(items: readonly T[]) => readonly T[] {
  const near = firstParam(request.query, 'near') ?? ''
  return (items) => sortedNear(context, items, near, () => nodeAt(context.catalog, request.ip ?? ''))
}

/** Sorts as `nearestFirst` does. `source` finds the node that `_ip` stands for. */
export function sortedNear<T extends Placed>(
  context: NearContext,
  items: readonly T[],
  near: string,
  source: () => CatalogNode | undefined,
): readonly T[] {
  const from = near === '' ? undefined : originOf(context, near, source)
  if (from === undefined) return items
  const distance = new Map<PeerId, number>()
  for (const { node } of items) {
    const { id } = node.record
    if (!distance.has(id))
      distance.set(id, id === from ? 0 : (context.membership.rttMs(from, id) ?? Infinity))
  }
  const of = ({ node }: Placed): number => distance.get(node.record.id) ?? Infinity
  // Compared and not subtracted, because Infinity minus Infinity is NaN.
  return items.toSorted((a, b) => (of(a) < of(b) ? -1 : of(a) > of(b) ? 1 : 0))
}

/** The first node with the IP address of a client. */
export function nodeAt(catalog: Catalog, ip: string): CatalogNode | undefined {
  const address = ip.replace(/^::ffff:(?=\d+\.)/, '')
  return catalog.nodes().find(({ record }) => record.address === address)
}

function originOf(
  { catalog, membership }: NearContext,
  near: string,
  source: () => CatalogNode | undefined,
): PeerId | undefined {
  if (near === '_agent') return membership.local().id
  return (near === '_ip' ? source() : nodeNamed(catalog, near))?.record.id
}
