import { Type } from 'typebox'
import { refused } from '../../base/errors.ts'
import { namedTail } from '../../base/raw-path.ts'
import { query } from '../../base/schemas.ts'
import type { CatalogContext } from '../../collaborators.ts'
import { requestFilter } from '../../filter/request-filter.ts'
import { addCatalogRead } from '../../reads/catalog-reads.ts'
import type { RouteTable } from '../../route-table.ts'
import { SERVICE_ENTRY, SERVICE_NODE } from '../filter-shapes.ts'
import { CATALOG_QUERY, ServiceEntrySchema, ServiceNodeSchema } from '../schemas.ts'

/**
 * Answers for a service mesh, which does not exist here: lists of proxies are empty, and certificates are refused with the text
 * of a Consul agent whose Connect is off (Consul catalog, health and Connect APIs).
 */
export function addServiceMeshRoutes(routes: RouteTable, context: CatalogContext): void {
  const lists = [
    ['/v1/catalog/connect/*', ServiceNodeSchema, SERVICE_NODE],
    ['/v1/health/connect/*', ServiceEntrySchema, SERVICE_ENTRY],
    ['/v1/health/ingress/*', ServiceEntrySchema, SERVICE_ENTRY],
  ] as const
  for (const [url, schema, shape] of lists) {
    addCatalogRead(routes, context, {
      url,
      wildcard: 'service',
      permission: 'service:read',
      summary: 'An empty list: there is no service mesh.',
      query: query(CATALOG_QUERY),
      responses: { 200: { description: 'None', json: Type.Array(schema) } },
      read: (request) => {
        const name = namedTail(request, 'service name')
        requestFilter(request, shape)
        return {
          selector: { kind: 'service', name },
          value: () => [],
        }
      },
    })
  }
  const disabled = (): never => {
    throw refused('Connect must be enabled in order to use this endpoint')
  }
  for (const [url, methods] of [
    ['/v1/agent/connect/*', ['GET', 'POST']],
    ['/v1/connect/ca/*', ['GET', 'PUT']],
  ] as const) {
    routes.add({
      method: methods,
      url,
      wildcard: 'path',
      permission: 'public',
      tag: 'catalog',
      summary: 'Refused: there is no service mesh.',
      responses: { 200: { description: 'Never: there is no service mesh' }, 500: 'There is no service mesh' },
      omitsCommonErrors: true,
      handler: disabled,
    })
  }
}
