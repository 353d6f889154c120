import { Type } from 'typebox'
import { MeshError } from '../../../discovery/mesh/errors.ts'
import { isUnknownReport } from '../../../discovery/mesh/reports.ts'
import { badRequest, notFound } from '../base/errors.ts'
import { operationCall } from '../base/leader-call.ts'
import { firstParam } from '../base/query.ts'
import { query } from '../base/schemas.ts'
import type { HttpContext } from '../collaborators.ts'
import type { RouteTable } from '../route-table.ts'
import { DEBUG_PARTS } from './debug-parts.ts'
import { addProfileRoute } from './debug-profile.ts'
import { nodeId } from './node-names.ts'

const PartSchema = Type.Object({
  text: Type.Optional(Type.String()),
  earlier: Type.Optional(Type.Integer({ description: 'The page before this one' })),
  missing: Type.Optional(Type.String({ description: 'Instead of a text: why the node gave none' })),
})

/** The parts of a bug report. The node that is asked fetches them over the mesh, because the others may listen on loopback only. */
export function addDebugRoutes(routes: RouteTable, context: HttpContext): void {
  addProfileRoute(routes, context)
  const names = [...DEBUG_PARTS.keys()].join(', ')
  for (const [part, make] of DEBUG_PARTS) {
    context.reports.offer(`debug/${part}`, (page) => make(context, typeof page === 'number' ? page : null))
  }
  routes.add({
    method: 'GET',
    url: '/api/v1/nodes/:node/debug/:part',
    // The parts name every key, service and node, and hold the logs of all agents. No lesser right covers that.
    permission: 'acl:write',
    rules: 'own-copy',
    summary: `A part of a bug report about a node, without values and secrets: ${names}.`,
    query: query({ page: 'Of the log; default: the newest' }),
    responses: {
      200: { description: 'The part, or why it is missing', json: PartSchema },
      400: 'The page is no number, or several nodes have the name',
      404: 'No such node or part',
    },
    answer: (request, reply) => {
      const { node, part } = request.params as { node: string; part: string }
      const page = firstParam(request.query, 'page')
      if (!DEBUG_PARTS.has(part)) throw notFound(`there is no such part; there are ${names}`)
      if (page !== undefined && !/^\d{1,15}$/.test(page)) throw badRequest('?page must be a whole number')
      return context.reports
        .ask(
          nodeId(context, node),
          `debug/${part}`,
          page === undefined ? null : Number(page),
          operationCall(reply),
        )
        .catch(whyMissing)
    },
  })
}

function whyMissing(error: unknown): { readonly missing: string } {
  if (!(error instanceof MeshError)) throw error
  const isOlder = error.message.includes('could not negotiate') || isUnknownReport(error)
  return { missing: isOlder ? 'it runs an older release' : `it gave no answer (${error.message})` }
}
