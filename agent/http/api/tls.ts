import { Type } from 'typebox'
import type { ClusterAuthority } from '../../security/tls/cluster-authority.ts'
import { HttpError, notFound } from '../base/errors.ts'
import { leaderCall } from '../base/leader-call.ts'
import { sendText } from '../base/replies.ts'
import { nullable } from '../base/schemas.ts'
import type { HttpContext } from '../collaborators.ts'
import type { RouteTable } from '../route-table.ts'

const TlsSchema = Type.Object({
  source: Type.String({ description: 'off, files or cluster' }),
  address: nullable(Type.String()),
  certificate: nullable(
    Type.Object({
      subject: Type.String(),
      issuer: Type.String(),
      names: Type.String(),
      notBefore: Type.String(),
      notAfter: Type.String(),
      fingerprint: Type.String(),
    }),
  ),
  problem: nullable(Type.String({ description: 'Why a newer certificate cannot be used' })),
})

const ROOT_RESPONSES = {
  200: { description: 'The root certificate in PEM', media: 'text/plain' },
  404: 'tls.auto is off on this node',
} as const

/** The certificate of this node and the authority of the cluster: /api/v1/tls. */
export function addTlsRoutes(routes: RouteTable, { https }: HttpContext): void {
  const authority = (): ClusterAuthority => {
    if (https.authority === null)
      throw notFound('this node does not use the authority of the cluster: see tls.auto')
    return https.authority
  }
  routes.add({
    method: 'GET',
    url: '/api/v1/tls',
    permission: 'agent:read',
    resource: 'own-node',
    summary: 'The certificate that this node serves.',
    responses: { 200: { description: 'OK', json: TlsSchema } },
    answer: () => https.report(),
  })
  routes.add({
    method: 'GET',
    url: '/api/v1/tls/ca',
    permission: 'public',
    summary: 'The root certificate of the cluster.',
    responses: { ...ROOT_RESPONSES, 503: 'This node does not have it yet' },
    handler: (_request, reply) => sendText(reply, 200, rootOf(authority())),
  })
  routes.add({
    method: 'PUT',
    url: '/api/v1/tls/rotate',
    permission: 'keyring:write',
    summary: 'Replace the authority of the cluster. Every client needs the new root.',
    responses: ROOT_RESPONSES,
    handler: async (_request, reply) => sendText(reply, 200, await authority().rotate(leaderCall(reply))),
  })
}

function rootOf(authority: ClusterAuthority): string {
  try {
    return authority.pair().cert
  } catch (error) {
    throw new HttpError('HTTP_UNAVAILABLE', 503, (error as Error).message)
  }
}
