import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import type { Catalog, CatalogInstance, CatalogSelector } from '../../../../discovery/catalog/types.ts'
import { hasParam } from '../../base/query.ts'
import { namedTail } from '../../base/raw-path.ts'
import { nullable, query } from '../../base/schemas.ts'
import type { CatalogContext } from '../../collaborators.ts'
import { requestFilter } from '../../filter/request-filter.ts'
import { instancesOf, nodeNamed } from '../../reads/catalog-lookups.ts'
import { addCatalogRead, type CatalogRead } from '../../reads/catalog-reads.ts'
import { nearestFirst } from '../../reads/near.ts'
import type { RouteTable } from '../../route-table.ts'
import { NODE, NODE_SERVICE, SERVICE_NODE } from '../filter-shapes.ts'
import { DATACENTER, nodeIdOf, nodeJson, nodeServiceJson, serviceNodeJson } from '../json.ts'
import {
  CATALOG_QUERY,
  FILTER_QUERY,
  NEAR_QUERY,
  NodeSchema,
  NodeServiceSchema,
  READ_QUERY,
  ServiceNodeSchema,
} from '../schemas.ts'
import { instanceFilter, nodeMetaFilter } from './query-filters.ts'

/** A node is found by a prefix of its id that has at least this length. */
const NODE_ID_PREFIX_MIN = 2
const TAG_QUERY = { tag: 'Tag the instance must have; repeatable' }

/** Nodes and services of the cluster: /v1/catalog/* (Consul catalog API). Works without a leader. */
export function addCatalogRoutes(routes: RouteTable, context: CatalogContext): void {
  routes.add({
    method: 'GET',
    url: '/v1/catalog/datacenters',
    permission: 'public',
    summary: 'Datacenters: always one.',
    responses: { 200: { description: 'Names', json: Type.Array(Type.String()) } },
    answer: () => [DATACENTER],
  })
  addCatalogRead(routes, context, {
    url: '/v1/catalog/nodes',
    permission: 'node:read',
    summary: 'Every node.',
    query: query({ ...CATALOG_QUERY, ...NEAR_QUERY }),
    responses: { 200: { description: 'Nodes', json: Type.Array(NodeSchema) } },
    read: (request) => {
      const matches = nodeMetaFilter(request.query)
      const wanted = requestFilter(request, NODE)
      const sorted = nearestFirst(context, request)
      const value = (catalog: Catalog) =>
        sorted(
          catalog
            .nodes()
            .filter(matches)
            .map((node) => ({ node })),
        )
          .map(({ node }) => nodeJson(node))
          .filter(wanted)
      return { selector: { kind: 'nodes' }, value }
    },
  })
  addCatalogRead(routes, context, {
    url: '/v1/catalog/services',
    permission: 'service:read',
    summary: 'Names of all services and the union of their tags.',
    query: query(CATALOG_QUERY),
    responses: {
      200: { description: 'Tags by name', json: Type.Record(Type.String(), Type.Array(Type.String())) },
    },
    read: (request) => {
      const matches = nodeMetaFilter(request.query)
      const wanted = requestFilter(request, SERVICE_NODE)
      const isEverything = !hasParam(request.query, 'node-meta') && !hasParam(request.query, 'filter')
      const chosen = (instance: CatalogInstance) =>
        matches(instance.node) && wanted(serviceNodeJson(instance))
      const value = (catalog: Catalog) => services(catalog, isEverything ? null : chosen)
      return { selector: { kind: 'services' }, value }
    },
  })
  addCatalogRead(routes, context, {
    url: '/v1/catalog/service/*',
    wildcard: 'service',
    permission: 'service:read',
    summary: 'Every instance of a service.',
    query: query({ ...CATALOG_QUERY, ...NEAR_QUERY, ...TAG_QUERY }),
    responses: { 200: { description: 'Instances', json: Type.Array(ServiceNodeSchema) } },
    read: (request) => {
      const name = namedTail(request, 'service name')
      const matches = instanceFilter(request.query)
      const wanted = requestFilter(request, SERVICE_NODE)
      const sorted = nearestFirst(context, request)
      return {
        selector: { kind: 'service', name },
        value: (catalog) =>
          sorted(instancesOf(catalog, name).filter(matches)).map(serviceNodeJson).filter(wanted),
      }
    },
  })
  addNodeRoutes(routes, context)
}

function addNodeRoutes(routes: RouteTable, context: CatalogContext): void {
  const read = (
    request: FastifyRequest,
    render: (services: ReturnType<typeof nodeServiceJson>[]) => unknown,
  ): CatalogRead => {
    const wanted = namedTail(request, 'node name')
    const matches = requestFilter(request, NODE_SERVICE)
    return {
      selector: selectorOf(context.catalog, wanted),
      value: (catalog) => {
        const node = findNode(catalog, wanted)
        if (node === undefined) return null
        const services = catalog
          .instancesOn(node.record.name)
          .map((instance) => nodeServiceJson(instance.service, instance))
          .filter(matches)
        return { Node: nodeJson(node), Services: render(services) }
      },
    }
  }
  addCatalogRead(routes, context, {
    url: '/v1/catalog/node/*',
    wildcard: 'node',
    permission: 'node:read',
    summary: 'A node and its services by id; null if unknown.',
    query: query({ ...READ_QUERY, ...FILTER_QUERY }),
    responses: {
      200: {
        description: 'The node, or null',
        json: nullable(
          Type.Object({ Node: NodeSchema, Services: Type.Record(Type.String(), NodeServiceSchema) }),
        ),
      },
    },
    read: (request) =>
      read(request, (services) => Object.fromEntries(services.map((service) => [service.ID, service]))),
  })
  addCatalogRead(routes, context, {
    url: '/v1/catalog/node-services/*',
    wildcard: 'node',
    permission: 'node:read',
    summary: 'A node and the list of its services; null if unknown.',
    query: query({ ...READ_QUERY, ...FILTER_QUERY }),
    responses: {
      200: {
        description: 'The node, or null',
        json: nullable(Type.Object({ Node: NodeSchema, Services: Type.Array(NodeServiceSchema) })),
      },
    },
    read: (request) => read(request, (services) => services),
  })
}

/** Names and tags of the services with an instance that matches; `matches` = null: of all services. */
function services(
  catalog: Catalog,
  matches: ((instance: CatalogInstance) => boolean) | null,
): Record<string, readonly string[]> {
  if (matches === null) return Object.fromEntries(catalog.services())
  const found: [name: string, tags: readonly string[]][] = []
  for (const name of catalog.services().keys()) {
    const instances = catalog.instances(name).filter(matches)
    const tags = new Set(instances.flatMap(({ service }) => service.tags))
    if (instances.length > 0) found.push([name, [...tags].sort()])
  }
  return Object.fromEntries(found)
}

/** What wakes a read of the node: its own changes, or those of any node while it is unknown. */
function selectorOf(catalog: Catalog, wanted: string): CatalogSelector {
  const node = findNode(catalog, wanted)
  return node === undefined ? { kind: 'nodes' } : { kind: 'node', name: node.record.name }
}

/** Finds a node by its name, or by a prefix of its id that fits exactly one. */
function findNode(catalog: Catalog, wanted: string) {
  const named = nodeNamed(catalog, wanted)
  if (named !== undefined || wanted.length < NODE_ID_PREFIX_MIN) return named
  const found = catalog.nodes().filter(({ record }) => nodeIdOf(record).startsWith(wanted.toLowerCase()))
  return found.length === 1 ? found[0] : undefined
}
