import { isDeepStrictEqual } from 'node:util'
import type { Catalog, NodeRecord } from '../../../../discovery/catalog/types.ts'
import { waitFor } from '../../../../runtime/wait.ts'
import type { Declaration } from '../../../cluster/external/declaration.ts'
import { refused } from '../../base/errors.ts'

const TAGS_WAIT_MS = 2000

/** Why nobody may declare this service or check; null if the agent of the node reports none with that id. */
export function whyNotDeclared(
  catalog: Catalog,
  kind: 'service' | 'check',
  node: string,
  id: string,
): string | null {
  if (!reportedBy(catalog, node)?.[`${kind}s`].has(id)) return null
  const why = `${kind} ${JSON.stringify(id)} belongs to the agent of node ${JSON.stringify(node)}: change it there`
  return kind === 'check' ? why : `${why}; with EnableTagOverride, /v1/catalog/register can set its tags`
}

/**
 * Turns the declaration of a service that an agent reports with `enableTagOverride` into one of its tags.
 * @throws HttpError 500 if the declaration has any other id that the agent reports
 */
export function respectReported(catalog: Catalog, declaration: Declaration): Declaration {
  const { node, service, checks } = declaration
  const requireFree = (kind: 'service' | 'check', id: string): void => {
    const why = whyNotDeclared(catalog, kind, node, id)
    if (why !== null) throw refused(why)
  }
  for (const { id } of checks) requireFree('check', id)
  if (service === null) return declaration
  if (reportedBy(catalog, node)?.services.get(service.id)?.enableTagOverride) {
    return { ...declaration, service: { ...service, tagsOnly: true } }
  }
  requireFree('service', service.id)
  return declaration
}

/** Waits up to two seconds until a living agent reports the tags that it was asked to take. A slower one takes them later. */
export async function tagsTaken(catalog: Catalog, { node, service }: Declaration): Promise<void> {
  if (!service?.tagsOnly) return
  const isOver = (): boolean => {
    const own = reportedBy(catalog, node)?.services.get(service.id)
    return own === undefined || !catalog.node(node)?.alive || isDeepStrictEqual(own.tags, service.tags)
  }
  await waitFor(isOver, (listener) => catalog.onChange({ kind: 'node', name: node }, listener), TAGS_WAIT_MS)
}

function reportedBy(catalog: Catalog, node: string): NodeRecord | undefined {
  const record = catalog.node(node)?.record
  return record?.reported ?? record
}
