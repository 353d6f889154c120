import { Type } from 'typebox'
import { visibleCatalog } from '../../security/access/visible-catalog.ts'
import { knownCaller } from '../base/permissions.ts'
import { hasParam } from '../base/query.ts'
import { sendJson, sendJsonText } from '../base/replies.ts'
import type { HttpContext } from '../collaborators.ts'
import { catalogKnown } from '../reads/catalog-reads.ts'
import { markFiltered, readable } from '../reads/readable.ts'
import type { RouteTable } from '../route-table.ts'
import { addAuditRoutes } from './audit.ts'
import { addClusterEventRoutes } from './cluster-events.ts'
import { addDebugRoutes } from './debug.ts'
import { addEngineRoutes } from './engine.ts'
import { addFindingRoutes } from './findings.ts'
import { addKeyringRoutes } from './keyring.ts'
import { addKvWatchRoutes } from './kv-watch.ts'
import { addLeaseOperations, LeaseSchema } from './lease-operations.ts'
import { addRemoteMaintenance } from './maintenance.ts'
import { addNodeOperations } from './node-operations.ts'
import { NodesSchema, nodesJson } from './nodes.ts'
import { RaftSchema, raftJson } from './raft.ts'
import { addRaftOperations } from './raft-operations.ts'
import { addReloadRoute } from './reload.ts'
import { addRevokedRoutes } from './revoked.ts'
import { ServicesSchema, serviceTexts } from './services.ts'
import { addSettingsRoutes } from './settings.ts'
import { addRestoreRoute } from './snapshot.ts'
import { statusJson, statusSchema } from './status.ts'
import { addTimelineRoute } from './timeline.ts'
import { addTlsRoutes } from './tls.ts'

/** Our own interface: /api/v1/* with JSON errors. Its views answer with or without a leader. */
export function addApiRoutes(routes: RouteTable, context: HttpContext): void {
  routes.add({
    method: 'GET',
    url: '/api/v1/status',
    permission: 'agent:read',
    resource: 'own-node',
    summary: 'This node at a glance.',
    responses: { 200: { description: 'OK', json: statusSchema(context.features.status) } },
    answer: () => statusJson(context),
  })
  routes.add({
    method: 'GET',
    url: '/api/v1/nodes',
    permission: 'node:read',
    resource: 'demanded',
    summary: 'Every node and its part in Raft.',
    responses: { 200: { description: 'OK', json: NodesSchema } },
    answer: (_request, reply) => readable(reply, nodesJson(context), ({ name }) => ['node:read', name]),
  })
  routes.add({
    method: 'GET',
    url: '/api/v1/services',
    permission: 'service:read',
    resource: 'demanded',
    summary: 'Every service.',
    responses: { 200: { description: 'OK', json: ServicesSchema } },
    handler: async (request, reply) => {
      await catalogKnown(context, reply)
      const texts = await serviceTexts({
        catalog: visibleCatalog(context.catalog, knownCaller(request), () => markFiltered(reply)),
      })
      const text = `[${texts.join(',')}]`
      return hasParam(request.query, 'pretty')
        ? sendJson(request, reply, JSON.parse(text))
        : sendJsonText(reply, text)
    },
  })
  routes.add({
    method: 'GET',
    url: '/api/v1/leases',
    permission: 'operator:read',
    summary: 'Leases and who holds them.',
    responses: { 200: { description: 'OK', json: Type.Array(LeaseSchema) } },
    answer: () => context.leases.list(),
  })
  routes.add({
    method: 'GET',
    url: '/api/v1/raft',
    permission: 'operator:read',
    summary: 'State of Raft on this node.',
    responses: { 200: { description: 'OK', json: RaftSchema } },
    answer: () => raftJson(context),
  })
  addFindingRoutes(routes, context)
  addNodeOperations(routes, context)
  addRemoteMaintenance(routes, context)
  addReloadRoute(routes, context)
  addEngineRoutes(routes, context)
  addDebugRoutes(routes, context)
  addLeaseOperations(routes, context)
  addRaftOperations(routes, context)
  addKeyringRoutes(routes, context)
  addRevokedRoutes(routes, context)
  addTlsRoutes(routes, context)
  addAuditRoutes(routes, context)
  addSettingsRoutes(routes, context)
  addRestoreRoute(routes, context)
  addKvWatchRoutes(routes, context)
  addClusterEventRoutes(routes, context)
  addTimelineRoute(routes, context)
  for (const route of context.features.routes) routes.add(route)
}
