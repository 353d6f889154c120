import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { bodyObject } from '../base/body.ts'
import { badRequest } from '../base/errors.ts'
import { nullable, query } from '../base/schemas.ts'
import type { HttpContext } from '../collaborators.ts'
import { clusterKeyOf, fingerprintOf, KEYRING_BODY_BYTES_MAX } from '../definitions/cluster-key.ts'
import type { ResponseSpec, RouteTable } from '../route-table.ts'

/** Schema of the list of cluster keys. */
const KeyringSchema = Type.Object({
  primary: nullable(Type.String({ description: 'Fingerprint' })),
  keys: Type.Array(
    Type.Object({ fingerprint: Type.String(), nodes: Type.Integer(), primaryOn: Type.Integer() }),
  ),
  nodes: Type.Array(
    Type.Object({
      id: Type.String(),
      name: Type.String(),
      status: Type.String(),
      source: Type.String({ description: 'answered, announced (before it went silent) or unknown' }),
      keys: Type.Array(Type.String({ description: 'Fingerprint; its first 8 digits if announced' })),
      problem: nullable(Type.String()),
    }),
  ),
})

/** Schema of the outcome of a change. */
const KeyringResultSchema = Type.Object({
  fingerprint: Type.String(),
  done: Type.Array(Type.String({ description: 'Node that has it on disk' })),
  missing: Type.Array(Type.Object({ name: Type.String(), reason: Type.String() })),
})

const REFUSALS: Readonly<Record<number, ResponseSpec>> = {
  400: 'No such operation',
  404: 'No installed key has this fingerprint',
  409: 'Refused, with the nodes that stand in the way',
}

/** The cluster keys: /api/v1/keyring. Answers hold fingerprints, never a key. */
export function addKeyringRoutes(routes: RouteTable, { keyring }: HttpContext): void {
  routes.add({
    method: 'GET',
    url: '/api/v1/keyring',
    permission: 'keyring:read',
    summary: 'Fingerprints of the cluster keys, and which node has which.',
    responses: { 200: { description: 'Keys', json: KeyringSchema } },
    answer: () => keyring.list(),
  })
  const changes = {
    install: 'Give every node one more cluster key. The body holds it: `{"key"}`, base64.',
    use: 'Make a key the primary one. The body names it: `{"fingerprint"}`.',
    remove: 'Take a key away from every node. The body names it: `{"fingerprint"}`.',
  } as const
  for (const [action, summary] of Object.entries(changes)) {
    routes.add({
      method: 'PUT',
      url: `/api/v1/keyring/${action}`,
      permission: 'keyring:write',
      summary,
      query: query({ force: 'Do it even if that leaves a node out' }),
      responses: {
        200: { description: 'Which nodes have done it and which have not', json: KeyringResultSchema },
        ...REFUSALS,
      },
      bodyLimit: KEYRING_BODY_BYTES_MAX,
      answer: (request) => {
        const force = isForced(request)
        const { key, fingerprint } = bodyObject(request)
        if (action === 'install') return keyring.install(clusterKeyOf(key), { force })
        const which = fingerprintOf(fingerprint ?? key)
        return action === 'use' ? keyring.use(which, { force }) : keyring.remove(which, { force })
      },
    })
  }
}

function isForced(request: FastifyRequest): boolean {
  const { force } = request.query as { force?: string }
  if (force === undefined) return false
  if (force === '' || force === 'true') return true
  throw badRequest('force is given without a value, or as true')
}
