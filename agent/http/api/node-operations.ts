import { Type } from 'typebox'
import { operationCall } from '../base/leader-call.ts'
import type { HttpContext } from '../collaborators.ts'
import type { ResponseSpec, RouteTable } from '../route-table.ts'
import { nodeId, nodeName } from './node-names.ts'
import { leasesOf, peerRole } from './nodes.ts'

/** Schema of the answers. `role`: the role in Raft at the time of the answer, which a cordon changes only later. */
const CordonSchema = Type.Object({
  name: Type.String(),
  id: Type.String(),
  cordoned: Type.Boolean(),
  draining: Type.Boolean(),
  leases: Type.Array(Type.String(), { description: 'Leases it holds now' }),
  role: Type.String({ description: 'Its role in Raft now: leader, voter, learner or none' }),
})

const SUMMARIES = {
  cordon: 'Keep new traffic, votes and leadership away from a node; another takes its place if there is one.',
  drain: 'Cordon a node and make it give up its leases, so that it can be stopped.',
  uncordon: 'Lift the cordon of a node, and end its drain.',
}

const REFUSALS: Readonly<Record<number, ResponseSpec>> = {
  400: 'Several nodes have the name',
  404: 'No such node',
}

/** What an operator can decide about a node. Any node may be asked. */
export function addNodeOperations(routes: RouteTable, context: HttpContext): void {
  const { consensus } = context
  for (const action of ['cordon', 'drain', 'uncordon'] as const) {
    routes.add({
      method: 'PUT',
      url: `/api/v1/nodes/:node/${action}`,
      permission: 'operator:write',
      summary: SUMMARIES[action],
      responses: { 200: { description: 'The node', json: CordonSchema }, ...REFUSALS },
      answer: async (request, reply) => {
        const id = nodeId(context, (request.params as { node: string }).node)
        const name = nodeName(context, id) ?? id
        const options = operationCall(reply)
        if (action === 'uncordon') await consensus.uncordon(id, options)
        else await consensus[action](id, name, options)
        const peer = consensus.status().peers.find((peer) => peer.id === id)
        return {
          name,
          id,
          cordoned: action !== 'uncordon',
          draining: action === 'drain',
          leases: leasesOf(context, name),
          role: peerRole(peer),
        }
      },
    })
  }
}
