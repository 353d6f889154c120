import type { FastifyReply } from 'fastify'
import { type TSchema, Type } from 'typebox'
import { visibleCatalog } from '../../security/access/visible-catalog.ts'
import { knownCaller, type RouteAccess } from '../base/permissions.ts'
import { sendJson } from '../base/replies.ts'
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
import { ServicesSchema, servicesJson } from './services.ts'
import { addSettingsRoutes } from './settings.ts'
import { addRestoreRoute } from './snapshot.ts'
import { statusJson, statusSchema } from './status.ts'
import { addTimelineRoute } from './timeline.ts'
import { addTlsRoutes } from './tls.ts'

/** A GET that shows one thing as this node knows it. */
interface View extends RouteAccess {
  readonly path: string
  readonly summary: string
  readonly json: TSchema
  readonly value: (reply: FastifyReply) => unknown
}

/** Our own interface: /api/v1/* with JSON errors. Its views answer with or without a leader. */
export function addApiRoutes(routes: RouteTable, context: HttpContext): void {
  const views: readonly View[] = [
    {
      path: 'status',
      permission: 'agent:read',
      resource: 'own-node',
      summary: 'This node at a glance.',
      json: statusSchema(context.features.status),
      value: () => statusJson(context),
    },
    {
      path: 'nodes',
      permission: 'node:read',
      resource: 'demanded',
      summary: 'Every node and its part in Raft.',
      json: NodesSchema,
      value: (reply) => readable(reply, nodesJson(context), ({ name }) => ['node:read', name]),
    },
    {
      path: 'services',
      permission: 'service:read',
      resource: 'demanded',
      summary: 'Every service.',
      json: ServicesSchema,
      value: async (reply) => {
        await catalogKnown(context, reply)
        return servicesJson({
          catalog: visibleCatalog(context.catalog, knownCaller(reply.request), () => markFiltered(reply)),
        })
      },
    },
    {
      path: 'leases',
      permission: 'operator:read',
      summary: 'Leases and who holds them.',
      json: Type.Array(LeaseSchema),
      value: () => context.leases.list(),
    },
    {
      path: 'raft',
      permission: 'operator:read',
      summary: 'State of Raft on this node.',
      json: RaftSchema,
      value: () => raftJson(context),
    },
  ]
  for (const view of views) addView(routes, view)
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

function addView(routes: RouteTable, { path, summary, json, value, ...access }: View): void {
  routes.add({
    method: 'GET',
    url: `/api/v1/${path}`,
    ...access,
    summary,
    responses: { 200: { description: 'OK', json } },
    handler: async (request, reply) => sendJson(request, reply, await value(reply)),
  })
}
