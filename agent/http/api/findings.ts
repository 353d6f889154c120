import { Type } from 'typebox'
import { badRequest } from '../base/errors.ts'
import { firstParam, parseBoolean } from '../base/query.ts'
import { sendJson } from '../base/replies.ts'
import { nullable } from '../base/schemas.ts'
import type { HttpContext } from '../collaborators.ts'
import type { RouteTable } from '../route-table.ts'
import { FAILURES } from './failures.ts'

const FINDING = {
  id: Type.String({ description: 'The same on every node, for as long as the thing is wrong' }),
  code: Type.String(),
  check: Type.String(),
  severity: Type.Enum(['warn', 'fail']),
  node: nullable(Type.String({ description: 'The node that it is about; null for the cluster' })),
  service: nullable(Type.String()),
  affects: Type.Array(Type.String({ description: 'Further nodes whose findings it may explain' })),
  seen: Type.String(),
  remedy: Type.String(),
  toldBy: Type.Optional(Type.String({ description: 'The node that found it, if it is another' })),
}

const FindingsSchema = Type.Object({
  node: Type.String(),
  findings: Type.Array(Type.Object(FINDING), { description: 'Failures first' }),
  hidden: Type.Array(Type.Object({ ...FINDING, cause: Type.String() }), {
    description: 'Effects of other findings',
  }),
  checks: Type.Array(
    Type.Object({ check: Type.String(), status: Type.Enum(['ok', 'skip']), message: Type.String() }),
  ),
})

/** What is wrong and what to do: /api/v1/findings. */
export function addFindingRoutes(routes: RouteTable, context: HttpContext): void {
  routes.add({
    method: 'GET',
    url: '/api/v1/findings',
    permission: 'operator:read',
    tag: 'api',
    summary: 'What is wrong in the cluster, and what to do.',
    query: Type.Object({
      probe: Type.Optional(
        Type.String({ description: 'Also try connections, disks and resolvers, which may take seconds' }),
      ),
    }),
    responses: { 200: { description: 'OK', json: FindingsSchema }, ...FAILURES },
    handler: async (request, reply) => {
      const probe = parseBoolean((firstParam(request.query, 'probe') ?? 'false') || 'true')
      if (probe === null) throw badRequest('probe must be true or false')
      return sendJson(request, reply, await context.findings.examine({ probe }))
    },
  })
}
