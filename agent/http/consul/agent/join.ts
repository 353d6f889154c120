import { formatHostPort } from '../../../../discovery/host-port.ts'
import { parseHostPort } from '../../../config/host-port.ts'
import { badRequest, refused } from '../../base/errors.ts'
import { hasParam } from '../../base/query.ts'
import { textTail } from '../../base/raw-path.ts'
import { query } from '../../base/schemas.ts'
import type { HttpContext } from '../../collaborators.ts'
import type { RouteTable } from '../../route-table.ts'
import { refuseGetWithBody } from './legacy-get.ts'

/** The port for an address without one: the default of `mesh.listen`. */
const MESH_PORT = 7946

/** Connects to one more member of the cluster: /v1/agent/join (Consul agent API). */
export function addJoinRoute(routes: RouteTable, { operations }: HttpContext): void {
  routes.add({
    method: ['GET', 'PUT'],
    url: '/v1/agent/join/*',
    wildcard: 'address',
    permission: 'agent:write',
    localAdmin: 'with-projects',
    rules: 'own-copy',
    resource: 'own-node',
    summary: 'Connect to a member of the cluster, once. GET is for old clients.',
    query: query({ wan: 'Refused: there is one datacenter' }),
    responses: { 200: { description: 'Connected to a member' } },
    answer: async (request) => {
      refuseGetWithBody(request)
      const address = meshAddress(textTail(request))
      if (hasParam(request.query, 'wan')) throw refused('there is no other datacenter to join')
      try {
        await operations.join(address)
      } catch (error) {
        throw refused(`cannot join through ${address}: ${(error as Error).message}`)
      }
    },
  })
}

/** @throws HttpError 400 */
function meshAddress(text: string): string {
  if (text === '') throw badRequest('Missing address to join')
  try {
    return formatHostPort(parseHostPort(/\]$|^[^:]*$/.test(text) ? `${text}:${MESH_PORT}` : text))
  } catch (error) {
    throw badRequest(`Invalid address to join: ${JSON.stringify(text)} ${(error as Error).message}`)
  }
}
