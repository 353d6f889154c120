import { Type } from 'typebox'
import { onFirstUse } from '../../../runtime/on-first-use.ts'
import { nameIn } from '../../http/base/api-requests.ts'
import { namedTail } from '../../http/base/raw-path.ts'
import { nullable, query } from '../../http/base/schemas.ts'
import { NEAR_QUERY, READ_QUERY, ServiceEntrySchema } from '../../http/consul/schemas.ts'
import type { Routes } from '../../http/route-table.ts'
import type { Queries } from './queries.ts'
import { QUERY_BYTES_MAX } from './query.ts'

const changes = onFirstUse<typeof import('./changes.ts')>(import.meta, './changes.ts')
const execution = onFirstUse<typeof import('./execution.ts')>(import.meta, './execution.ts')
const reads = onFirstUse<typeof import('./reads.ts')>(import.meta, './reads.ts')

const Text = Type.String()
const Texts = nullable(Type.Array(Text))
const Meta = nullable(Type.Record(Text, Text))
const Dns = Type.Object({ TTL: Text })
const SERVICE = {
  Service: Text,
  Failover: Type.Partial(
    Type.Object({
      NearestN: Type.Integer(),
      Datacenters: Texts,
      Targets: nullable(Type.Array(Type.Partial(Type.Object({ Peer: Text, Datacenter: Text })))),
    }),
  ),
  OnlyPassing: Type.Boolean(),
  IgnoreCheckIDs: Texts,
  Near: Text,
  Tags: Texts,
  NodeMeta: Meta,
  ServiceMeta: Meta,
  Connect: Type.Boolean(),
}
const DEFINITION = {
  Name: Text,
  Session: Text,
  Token: Text,
  Template: Type.Partial(Type.Object({ Type: Text, Regexp: Text, RemoveEmptyTags: Type.Boolean() })),
  Service: Type.Partial(Type.Object(SERVICE)),
  DNS: Dns,
}
const QuerySchema = Type.Object({
  ID: Text,
  ...DEFINITION,
  CreateIndex: Type.Integer(),
  ModifyIndex: Type.Integer(),
})
const ResultSchema = Type.Object({
  Service: Text,
  Nodes: Type.Array(ServiceEntrySchema),
  DNS: Dns,
  Datacenter: Text,
  Failovers: Type.Integer(),
})
const WRITES = {
  permission: 'query:write',
  resource: 'demanded',
  permissionsByBody: ['session:write'],
} as const
const STORES = { ...WRITES, body: Type.Partial(Type.Object(DEFINITION)), bodyLimit: QUERY_BYTES_MAX }
const READS = { method: 'GET', permission: 'query:read', resource: 'filtered' } as const
const ONE = { url: '/v1/query/*', wildcard: 'id' }
const TOO_LARGE = { 413: 'The query is too large' }
const UNKNOWN = { 404: 'No such query' }
const { stale, consistent, pretty } = READ_QUERY

/** Prepared queries: /v1/query (Consul prepared query API). `queries` is called for each request. */
export function addQueryRoutes(routes: Routes, queries: () => Queries): void {
  routes.add({
    ...STORES,
    method: ['POST'],
    url: '/v1/query',
    summary: 'Store a prepared query.',
    responses: {
      200: { description: 'Its id', json: Type.Object({ ID: Text }) },
      409: 'A member must be upgraded first',
      ...TOO_LARGE,
      507: 'There are too many queries',
    },
    answer: (request, reply) => changes().create(queries(), request, reply),
  })
  routes.add({
    ...READS,
    url: '/v1/query',
    summary: 'Every prepared query. Blocks with ?index.',
    query: query(READ_QUERY),
    responses: { 200: { description: 'Queries', json: Type.Array(QuerySchema) } },
    handler: (request, reply) => reads().list(queries(), request, reply),
  })
  routes.add({
    ...READS,
    ...ONE,
    summary: 'One prepared query. Blocks with ?index.',
    query: query(READ_QUERY),
    responses: { 200: { description: 'A list of one', json: Type.Array(QuerySchema) }, ...UNKNOWN },
    handler(request, reply) {
      const tail = namedTail(request, 'query ID')
      // Go's client does not escape a slash in a name, so the routes below miss such a request.
      const [, name = '', action] = /^(.*)\/(execute|explain)$/s.exec(tail) ?? []
      if (action === undefined) return reads().read(queries(), tail, reply)
      return execution()[action === 'execute' ? 'execute' : 'explain'](queries(), name, reply)
    },
  })
  routes.add({
    ...STORES,
    ...ONE,
    method: 'PUT',
    summary: 'Replace a prepared query.',
    responses: { 200: { description: 'Done' }, ...TOO_LARGE },
    answer: (request, reply) => changes().update(queries(), request, reply),
  })
  routes.add({
    ...WRITES,
    ...ONE,
    method: 'DELETE',
    summary: 'Delete a prepared query.',
    responses: { 200: { description: 'Done' } },
    answer: (request, reply) => changes().remove(queries(), request, reply),
  })
  routes.add({
    ...READS,
    permission: 'service:read',
    url: '/v1/query/:name/execute',
    summary: 'The healthy instances that the prepared query with this id or name finds.',
    query: query({
      ...{ stale, consistent, pretty, ...NEAR_QUERY },
      limit: 'At most so many instances',
      connect: 'Only instances that were registered as Connect-native',
    }),
    responses: { 200: { description: 'Instances', json: ResultSchema }, ...UNKNOWN },
    handler: (request, reply) => execution().execute(queries(), nameIn(request), reply),
  })
  routes.add({
    ...READS,
    url: '/v1/query/:name/explain',
    summary: 'The prepared query that this id or name leads to, with a template filled in.',
    query: query({ stale, consistent, pretty }),
    responses: { 200: { description: 'The query', json: Type.Object({ Query: QuerySchema }) }, ...UNKNOWN },
    handler: (request, reply) => execution().explain(queries(), nameIn(request), reply),
  })
}
