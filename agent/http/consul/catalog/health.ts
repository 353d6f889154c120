import { Type } from 'typebox'
import type { Catalog, CheckStatus, NodeCheck } from '../../../../discovery/catalog/types.ts'
import { badRequest } from '../../base/errors.ts'
import { firstParam, hasParam, parseBoolean } from '../../base/query.ts'
import { namedTail } from '../../base/raw-path.ts'
import { query } from '../../base/schemas.ts'
import type { CatalogContext } from '../../collaborators.ts'
import { requestFilter } from '../../filter/request-filter.ts'
import { instancesOf, nodeNamed } from '../../reads/catalog-lookups.ts'
import { addCatalogRead } from '../../reads/catalog-reads.ts'
import { nearestFirst } from '../../reads/near.ts'
import type { RouteTable } from '../../route-table.ts'
import { CHECK, SERVICE_ENTRY } from '../filter-shapes.ts'
import { nodeCheckJson, serviceEntryJson } from '../json.ts'
import {
  CATALOG_QUERY,
  FILTER_QUERY,
  HealthCheckSchema,
  NEAR_QUERY,
  READ_QUERY,
  ServiceEntrySchema,
} from '../schemas.ts'
import { instanceFilter, nodeMetaFilter } from './query-filters.ts'

const CHECKS = { 200: { description: 'Checks', json: Type.Array(HealthCheckSchema) } }

/** Health of nodes and services: /v1/health/* (Consul health API). Works without a leader. */
export function addHealthRoutes(routes: RouteTable, context: CatalogContext): void {
  addCatalogRead(routes, context, {
    url: '/v1/health/node/*',
    wildcard: 'node',
    permission: 'node:read',
    summary: 'Every check of a node.',
    query: query({ ...READ_QUERY, ...FILTER_QUERY }),
    responses: CHECKS,
    read: (request) => {
      const name = namedTail(request, 'node name')
      const wanted = requestFilter(request, CHECK)
      return {
        selector: { kind: 'node', name },
        value: (catalog) =>
          catalog
            .checksOn(nodeNamed(catalog, name)?.record.name ?? name)
            .map(({ node, check }) => nodeCheckJson(node, check))
            .filter(wanted),
      }
    },
  })
  addCatalogRead(routes, context, {
    url: '/v1/health/checks/*',
    wildcard: 'service',
    permission: 'service:read',
    summary: 'Every check of the instances of a service.',
    query: query({ ...CATALOG_QUERY, ...NEAR_QUERY }),
    responses: CHECKS,
    read: (request) => {
      const name = namedTail(request, 'service name')
      const matches = nodeMetaFilter(request.query)
      const wanted = requestFilter(request, CHECK)
      const sorted = nearestFirst(context, request)
      return {
        selector: { kind: 'service', name },
        value: (catalog) =>
          sorted(instancesOf(catalog, name).filter((instance) => matches(instance.node)))
            .flatMap((instance) =>
              instance.checks
                .filter((check) => check.serviceId !== '')
                .map((check) => nodeCheckJson(instance.node, check)),
            )
            .filter(wanted),
      }
    },
  })
  addCatalogRead(routes, context, {
    url: '/v1/health/service/*',
    wildcard: 'service',
    permission: 'service:read',
    summary: 'Every instance of a service with its node and checks.',
    query: query({
      ...CATALOG_QUERY,
      ...NEAR_QUERY,
      tag: 'Tag the instance must have; repeatable',
      passing: 'Only instances whose checks all pass',
    }),
    responses: { 200: { description: 'Instances', json: Type.Array(ServiceEntrySchema) } },
    read: (request) => {
      const name = namedTail(request, 'service name')
      const passing = passingOnly(request.query)
      const matches = instanceFilter(request.query)
      const wanted = requestFilter(request, SERVICE_ENTRY)
      const sorted = nearestFirst(context, request)
      return {
        selector: { kind: 'service', name },
        value: (catalog) =>
          sorted(
            instancesOf(catalog, name).filter(
              (instance) => matches(instance) && (!passing || instance.status === 'passing'),
            ),
          )
            .map(serviceEntryJson)
            .filter(wanted),
      }
    },
  })
  addCatalogRead(routes, context, {
    url: '/v1/health/state/*',
    wildcard: 'state',
    permission: 'node:read',
    summary: 'Every check in a state: any, passing, warning or critical.',
    query: query({ ...CATALOG_QUERY, ...NEAR_QUERY }),
    responses: CHECKS,
    read: (request) => {
      const state = namedTail(request, 'check state')
      const matches = nodeMetaFilter(request.query)
      const wanted = requestFilter(request, CHECK)
      const sorted = nearestFirst(context, request)
      return {
        selector: { kind: 'checks' },
        value: (catalog) =>
          sorted(checksInState(catalog, state).filter(({ node }) => matches(node)))
            .map(({ node, check }) => nodeCheckJson(node, check))
            .filter(wanted),
      }
    },
  })
}

function checksInState(catalog: Catalog, state: string): readonly NodeCheck[] {
  if (state === 'any') return catalog.checks()
  return isCheckStatus(state) ? catalog.checksIn(state) : []
}

function isCheckStatus(text: string): text is CheckStatus {
  return text === 'passing' || text === 'warning' || text === 'critical'
}

/** Unlike with other flags the value of `?passing` counts: `?passing=false` asks for all instances. */
function passingOnly(query: unknown): boolean {
  if (!hasParam(query, 'passing')) return false
  const value = firstParam(query, 'passing') ?? ''
  const passing = value === '' ? true : parseBoolean(value)
  if (passing === null) throw badRequest('Invalid value for ?passing')
  return passing
}
