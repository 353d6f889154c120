import { type Static, Type } from 'typebox'
import { badRequest } from '../base/errors.ts'
import { firstParam } from '../base/query.ts'
import { nullable, query } from '../base/schemas.ts'
import type { HttpContext } from '../collaborators.ts'
import type { RouteTable } from '../route-table.ts'

const EngineSchema = Type.Object({
  engine: Type.Enum(['raft', 'etcd']),
  problem: nullable(Type.String({ description: 'Why this node cannot use etcd, or what a move waits for' })),
  endpoints: Type.Array(
    Type.Object({
      url: Type.String(),
      problem: nullable(Type.String()),
      version: Type.String(),
      isOld: Type.Boolean(),
      bytes: Type.Integer(),
      bytesMax: Type.Integer({ description: 'The quota; 0 if there is none' }),
      isQuotaAssumed: Type.Boolean(),
      isFull: Type.Boolean(),
    }),
  ),
})

/** The answer of GET /api/v1/engine. */
export type EngineJson = Static<typeof EngineSchema>

const MigratedSchema = Type.Object({
  outcome: Type.Enum(['moved', 'possible', 'already']),
  pauseMs: Type.Integer({ description: 'How long this node could not commit anything' }),
  absent: Type.Array(Type.String(), { description: 'Nodes that are down, and follow when they return' }),
})

/** Where the cluster decides, and the move to the other engine. */
export function addEngineRoutes(routes: RouteTable, context: HttpContext): void {
  routes.add({
    method: 'GET',
    url: '/api/v1/engine',
    permission: 'operator:read',
    summary: 'The consensus backend of the cluster, and how this node sees the endpoints of etcd.',
    responses: { 200: { description: 'The consensus backend', json: EngineSchema } },
    answer: () => {
      const { etcd, moving } = context.consensus.status()
      const problem = moving ?? etcd?.problem ?? null
      return { engine: etcd ? 'etcd' : 'raft', problem, endpoints: etcd?.endpoints ?? [] }
    },
  })
  routes.add({
    method: 'PUT',
    url: '/api/v1/engine',
    permission: 'operator:write',
    localAdmin: 'with-projects',
    summary: 'Move the running cluster to a consensus backend, with its keys, sessions and indexes.',
    query: query({ to: 'raft or etcd', 'dry-run': 'Only check that every node could move' }),
    responses: {
      200: { description: 'What was done', json: MigratedSchema },
      400: 'No such consensus backend',
      409: 'A node cannot move; nothing was changed',
    },
    answer: (request) => {
      const to = firstParam(request.query, 'to')
      if (to !== 'raft' && to !== 'etcd') throw badRequest('to must be raft or etcd')
      return context.migration.run(to, firstParam(request.query, 'dry-run') !== undefined)
    },
  })
}
