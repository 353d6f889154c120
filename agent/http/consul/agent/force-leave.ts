import type { FastifyRequest } from 'fastify'
import { MembershipError } from '../../../../discovery/membership/errors.ts'
import { NO_NODE_FOUND } from '../../../../runtime/consul-texts.ts'
import { setProjectHost } from '../../../security/access/project-hosts.ts'
import { AccessChanges } from '../../../security/access/state/changes.ts'
import { badRequest, refused } from '../../base/errors.ts'
import { leaderCall } from '../../base/leader-call.ts'
import { isLocalAdmin } from '../../base/local-admin.ts'
import { callerOf } from '../../base/permissions.ts'
import { hasParam } from '../../base/query.ts'
import { namedTail } from '../../base/raw-path.ts'
import { query } from '../../base/schemas.ts'
import type { HttpContext } from '../../collaborators.ts'
import type { RouteTable } from '../../route-table.ts'
import { refuseGetWithBody } from './legacy-get.ts'

/** Making a member leave requires this, whichever route does it. */
const PERMISSION = 'operator:write'

/** Declares a failed member left: /v1/agent/force-leave (Consul agent API). */
export function addForceLeaveRoute(routes: RouteTable, context: HttpContext): void {
  const { membership } = context
  routes.add({
    method: ['GET', 'PUT'],
    url: '/v1/agent/force-leave/*',
    wildcard: 'node',
    permission: PERMISSION,
    rules: 'own-copy',
    summary: 'Declare a failed member left, for everybody. GET is for old clients.',
    query: query({ prune: 'Forget the member entirely; also one that left' }),
    responses: { 200: { description: 'Declared left' } },
    answer: async (request, reply) => {
      refuseGetWithBody(request)
      const node = namedTail(request, 'node name')
      const prune = hasParam(request.query, 'prune')
      const endsProjects = prune && isLocalAdmin(request) && context.access.projectHosts.includes(node)
      try {
        membership.forceLeave(node, { prune })
      } catch (error) {
        if (!(error instanceof MembershipError)) throw error
        if (error.code !== 'MBR_UNKNOWN_MEMBER') throw badRequest(error.message)
        if (!endsProjects) throw refused(`agent: ${NO_NODE_FOUND} with name '${node}'`)
      }
      // A host that is gone for good cannot say that it runs no projects any more.
      if (endsProjects) await setProjectHost(new AccessChanges(context), node, false, leaderCall(reply))
    },
  })
}

/**
 * Declares a failed member left when its node is deregistered, because tools clear the catalog of dead nodes that way. A member
 * that is alive stays. So does a failed one if the request lacks the permission.
 */
export function leaveIfFailed(
  { membership }: Pick<HttpContext, 'membership'>,
  request: FastifyRequest,
  node: string,
): void {
  for (const { id, name, status } of membership.members()) {
    if (name !== node || status !== 'failed') continue
    if (!callerOf(request).may(PERMISSION)) return
    try {
      membership.forceLeave(id)
    } catch (error) {
      // The member has come back meanwhile.
      if (!(error instanceof MembershipError)) throw error
    }
  }
}
