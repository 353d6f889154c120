import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { isConsensusError, refused } from '../../../consensus/errors.ts'
import type { TakeoverOrder } from '../../cluster/recovery/takeover.ts'
import { bodyObject } from '../base/body.ts'
import { badRequest } from '../base/errors.ts'
import { operationCall } from '../base/leader-call.ts'
import { firstParam } from '../base/query.ts'
import { textTail } from '../base/raw-path.ts'
import { query } from '../base/schemas.ts'
import type { HttpContext } from '../collaborators.ts'
import type { ResponseSpec, RouteTable } from '../route-table.ts'
import { deadPeerId, nodeId, nodeName, peerId } from './node-names.ts'

const REFUSALS: Readonly<Record<number, ResponseSpec>> = {
  404: 'No such peer',
  409: 'Refused, with the reason',
}

/** Schema of the answers: the node concerned. */
const RaftNodeSchema = Type.Object({ name: Type.String(), id: Type.String() })

/** Schema of the answer to a new voter. */
const NewVoterSchema = Type.Object({
  name: Type.String(),
  id: Type.String(),
  role: Type.String({ description: 'voter; learner while it is still catching up' }),
})

const TakeoverSchema = Type.Object({
  other: Type.String({ description: 'Name of the other host' }),
  needed: Type.Boolean({
    description: 'False if this host leads already, on a state that is known to be current',
  }),
  done: Type.Boolean(),
})

/** What an operator can do to the Raft group. Any node may be asked. */
export function addRaftOperations(routes: RouteTable, context: HttpContext): void {
  const { consensus } = context
  routes.add({
    method: 'PUT',
    url: '/api/v1/raft/transfer',
    permission: 'operator:write',
    summary: 'Hand leadership over and wait until the other node leads.',
    query: query({ to: 'Name or id of a voter; default: the one with the longest log' }),
    responses: { 200: { description: 'Who leads now', json: RaftNodeSchema }, ...REFUSALS },
    answer: async (request, reply) => {
      const to = firstParam(request.query, 'to')
      const wanted = to === undefined ? undefined : peerId(context, to)
      const id = await withName(
        context,
        wanted ?? '',
        consensus.transferLeadership(wanted, operationCall(reply)),
      )
      return { name: nodeName(context, id), id }
    },
  })
  routes.add({
    method: ['POST'],
    url: '/api/v1/raft/takeover',
    permission: 'operator:write',
    localAdmin: 'with-projects',
    rules: 'own-copy',
    summary:
      'Make this host the only voter of a cluster of two, whose other host is off. It needs no leader.',
    body: Type.Object({
      dryRun: Type.Optional(Type.Boolean({ description: 'Only check' })),
      force: Type.Optional(
        Type.Boolean({ description: 'The other host is off, although something answers at its address' }),
      ),
    }),
    responses: {
      200: { description: 'What was done', json: TakeoverSchema },
      400: 'An unknown field or parameter',
      409: 'Refused, with the reason',
    },
    answer: (request) => context.takeOver(takeoverOrder(request)),
  })
  routes.add({
    method: 'PUT',
    url: '/api/v1/raft/peers/*',
    wildcard: 'node',
    permission: 'operator:write',
    summary: 'Make a living node a voter now.',
    responses: { 200: { description: 'What it is now', json: NewVoterSchema }, ...REFUSALS },
    answer: async (request, reply) => {
      const id = nodeId(context, textTail(request))
      const role = await withName(context, id, consensus.addVoter(id, operationCall(reply)))
      return { name: nodeName(context, id), id, role }
    },
  })
  routes.add({
    method: 'DELETE',
    url: '/api/v1/raft/peers/*',
    wildcard: 'node',
    permission: 'operator:write',
    summary: 'Take a dead node out of the Raft group.',
    responses: { 200: { description: 'Who was removed', json: RaftNodeSchema }, ...REFUSALS },
    answer: async (request, reply) => {
      const id = deadPeerId(context, textTail(request))
      const name = nodeName(context, id)
      await withName(context, id, consensus.removePeer(id, operationCall(reply)))
      return { name, id }
    },
  })
}

/** Reads the request strictly, because a misspelt dry run would take the cluster over. */
function takeoverOrder(request: FastifyRequest): TakeoverOrder {
  const { dryRun = false, force = false, ...unknown } = bodyObject(request)
  const parameters = Object.keys(request.query as object).filter((key) => !['pretty', 'token'].includes(key))
  if (
    typeof dryRun !== 'boolean' ||
    typeof force !== 'boolean' ||
    Object.keys(unknown).length + parameters.length > 0
  )
    throw badRequest('this route takes only a JSON object with the fields dryRun and force, true or false')
  return { dryRun, force }
}

/** The outcome of `order`. A refusal calls node `id` by its name, as the operator does. */
async function withName<T>(context: HttpContext, id: string, order: Promise<T>): Promise<T> {
  try {
    return await order
  } catch (error) {
    if (id === '' || !isConsensusError(error, 'CST_REFUSED')) throw error
    throw refused(error.message.replaceAll(id, nodeName(context, id) ?? id))
  }
}
