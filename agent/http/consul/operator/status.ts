import { Type } from 'typebox'
import { knownNode } from '../../base/known-node.ts'
import type { HttpContext } from '../../collaborators.ts'
import type { RouteTable } from '../../route-table.ts'

/** Who leads: /v1/status/* (Consul status API). Always answers. */
export function addStatusRoutes(routes: RouteTable, context: HttpContext): void {
  const { consensus } = context
  const addressOf = (id: string): string => knownNode(context, id)?.address ?? ''
  routes.add({
    method: 'GET',
    url: '/v1/status/leader',
    permission: 'public',
    summary: 'Mesh address of the leader; "" without one.',
    responses: { 200: { description: 'host:port', json: Type.String() } },
    answer: () => {
      const { leader } = consensus.status()
      return leader === null ? '' : addressOf(leader)
    },
  })
  routes.add({
    method: 'GET',
    url: '/v1/status/peers',
    permission: 'public',
    summary: 'Mesh addresses of the Raft peers.',
    responses: { 200: { description: 'host:port of each', json: Type.Array(Type.String()) } },
    answer: () =>
      consensus
        .status()
        .peers.map(({ id }) => addressOf(id))
        .filter((address) => address !== ''),
  })
}
