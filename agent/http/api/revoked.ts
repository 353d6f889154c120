import { Type } from 'typebox'
import { HttpError } from '../base/errors.ts'
import { operationCall } from '../base/leader-call.ts'
import { textTail } from '../base/raw-path.ts'
import type { HttpContext } from '../collaborators.ts'
import type { RouteTable } from '../route-table.ts'
import { nodeId } from './node-names.ts'

const IDENTITY = /^12D3KooW[1-9A-HJ-NP-Za-km-z]{44}$/
const HOST = { id: Type.String(), name: Type.String() }

const RevokedSchema = Type.Object({
  ...HOST,
  since: Type.String(),
  keys: Type.Array(Type.String({ description: 'Fingerprint of an installed cluster key that it holds' })),
})

const RevocationSchema = Type.Object({
  ...HOST,
  unconfirmed: Type.Array(Type.Object({ name: Type.String(), isAlive: Type.Boolean() })),
})

/** The hosts that are out: /api/v1/revoked. */
export function addRevokedRoutes(routes: RouteTable, context: HttpContext): void {
  const { revocations } = context
  routes.add({
    method: 'GET',
    url: '/api/v1/revoked',
    permission: 'keyring:read',
    summary: 'The revoked identities.',
    responses: { 200: { description: 'OK', json: Type.Array(RevokedSchema) } },
    answer: () => revocations.list(),
  })
  routes.add({
    method: 'PUT',
    url: '/api/v1/revoked/*',
    wildcard: 'node',
    permission: 'keyring:write',
    summary: 'Put the identity of a host out for good. Change the cluster key afterwards.',
    responses: {
      200: { description: 'The host, and the nodes that may still let it in', json: RevocationSchema },
      404: 'No such node',
      409: 'Refused, with the reason',
    },
    answer: (request, reply) => {
      const id = identityOf(context, textTail(request))
      return revocations.revoke(id, operationCall(reply))
    },
  })
}

/** The members may have forgotten the host, because it went long ago or because an earlier attempt removed it. */
function identityOf(context: HttpContext, text: string): string {
  if (IDENTITY.test(text)) return text
  const earlier = context.revocations.list().findLast(({ name }) => name === text)
  // A repeated command must not hit the host that has taken the name over.
  if (earlier !== undefined && earlier.keys.length > 0) return earlier.id
  try {
    return nodeId(context, text)
  } catch (error) {
    if (earlier === undefined || !(error instanceof HttpError) || error.statusCode !== 404) throw error
    return earlier.id
  }
}
