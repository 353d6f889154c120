import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { KeyringError } from '../../../../discovery/keyring/errors.ts'
import type { KeyringResult } from '../../../../discovery/keyring/types.ts'
import { bodyObject } from '../../base/body.ts'
import { refused } from '../../base/errors.ts'
import type { HttpContext } from '../../collaborators.ts'
import { clusterKeyOf, fingerprintOf, KEYRING_BODY_BYTES_MAX } from '../../definitions/cluster-key.ts'
import type { RouteTable } from '../../route-table.ts'
import { DATACENTER } from '../json.ts'

const KeyringSchema = Type.Array(
  Type.Object({
    WAN: Type.Boolean(),
    Datacenter: Type.String(),
    Segment: Type.String(),
    Keys: Type.Record(Type.String({ description: 'Fingerprint, where Consul has the key' }), Type.Integer()),
    PrimaryKeys: Type.Record(Type.String(), Type.Integer()),
    NumNodes: Type.Integer(),
  }),
)

/** The cluster keys: /v1/operator/keyring (Consul operator API). Answers hold fingerprints, never a key. */
export function addKeyringRoutes(routes: RouteTable, { keyring }: HttpContext): void {
  const url = '/v1/operator/keyring'
  const write = {
    url,
    permission: 'keyring:write',
    bodyLimit: KEYRING_BODY_BYTES_MAX,
    responses: { 200: { description: 'Done on every node' } },
  } as const
  routes.add({
    method: 'GET',
    url,
    permission: 'keyring:read',
    summary: 'The cluster keys by their fingerprints, and how many nodes have each.',
    responses: { 200: { description: 'One entry', json: KeyringSchema } },
    answer: async () => [keyringJson(await keyring.list())],
  })
  routes.add({
    method: ['POST'],
    ...write,
    summary: 'Give every node one more cluster key.',
    answer: (request) => concluded(keyring.install(clusterKeyOf(keyField(request)))),
  })
  routes.add({
    method: ['PUT'],
    ...write,
    summary: 'Make a key the primary one; `Key` is the key or its fingerprint.',
    answer: (request) => concluded(keyring.use(fingerprintOf(keyField(request)))),
  })
  routes.add({
    method: 'DELETE',
    ...write,
    summary: 'Take a key away from every node; `Key` is the key or its fingerprint.',
    answer: (request) => concluded(keyring.remove(fingerprintOf(keyField(request)))),
  })
}

function keyringJson({ keys, nodes }: Awaited<ReturnType<HttpContext['keyring']['list']>>) {
  const primary = keys.filter(({ primaryOn }) => primaryOn > 0)
  return {
    WAN: false,
    Datacenter: DATACENTER,
    Segment: '',
    Keys: Object.fromEntries(keys.map(({ fingerprint, nodes }) => [fingerprint, nodes])),
    PrimaryKeys: Object.fromEntries(primary.map(({ fingerprint, primaryOn }) => [fingerprint, primaryOn])),
    NumNodes: nodes.length,
  }
}

/** Consul's clients know only success or failure, so a change that some nodes lack is an error that names them. */
async function concluded(change: Promise<KeyringResult>): Promise<void> {
  let result: KeyringResult
  try {
    result = await change
  } catch (error) {
    throw error instanceof KeyringError ? refused(error.message) : error
  }
  const { done, missing } = result
  if (missing.length === 0) return
  const names = missing.map(({ name, reason }) => `${name} (${reason})`).join(', ')
  throw refused(`${missing.length}/${done.length + missing.length} nodes have not done it: ${names}`)
}

function keyField(request: FastifyRequest): unknown {
  return Object.entries(bodyObject(request)).find(([name]) => name.toLowerCase() === 'key')?.[1]
}
