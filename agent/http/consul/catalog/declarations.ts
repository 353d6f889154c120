import type { FastifyReply, FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import type { KvOperation, TransactionOutcome } from '../../../../consensus/client.ts'
import { onFirstUse } from '../../../../runtime/on-first-use.ts'
import {
  createHostOperation,
  declareOperations,
  retractOperations,
} from '../../../cluster/external/declaration.ts'
import { parseExternalKey } from '../../../cluster/external/keys.ts'
import { bodyJson } from '../../base/body.ts'
import { refused } from '../../base/errors.ts'
import { Fields } from '../../base/fields.ts'
import { leaderCall } from '../../base/leader-call.ts'
import { demand } from '../../base/permissions.ts'
import type { HttpContext } from '../../collaborators.ts'
import type { RouteTable } from '../../route-table.ts'
import { leaveIfFailed } from '../agent/force-leave.ts'
import { CatalogDeregistrationSchema, CatalogRegistrationSchema, WRITE_ERRORS } from '../schemas.ts'
import { DeclarationNeeds } from './declaration-permissions.ts'
import { respectReported, tagsTaken } from './reported-ids.ts'

const declarationDefinitionModule = onFirstUse<typeof import('./declaration-definition.ts')>(
  import.meta,
  './declaration-definition.ts',
)

const DONE = { 200: { description: 'Done', json: Type.Boolean() }, ...WRITE_ERRORS }

/**
 * Declares nodes, services and checks that no agent reports: /v1/catalog/register and deregister (Consul catalog API).
 * Declarations are decisions, so writing them needs a leader. Reading them does not.
 */
export function addDeclarationRoutes(routes: RouteTable, context: HttpContext): void {
  routes.add({
    method: 'PUT',
    url: '/v1/catalog/register',
    permission: 'service:write',
    resource: 'demanded',
    permissionsByBody: ['node:write'],
    summary: 'Register an external node, or an external service or check on any node.',
    body: CatalogRegistrationSchema,
    responses: DONE,
    answer: (request, reply) => register(context, request, reply),
  })
  routes.add({
    method: 'PUT',
    url: '/v1/catalog/deregister',
    permission: 'service:write',
    resource: 'demanded',
    permissionsByBody: ['node:write'],
    summary:
      'Remove what is external: a node with all on it, a service with its checks, or a check. A failed member is declared left.',
    body: CatalogDeregistrationSchema,
    responses: DONE,
    answer: (request, reply) => deregister(context, request, reply),
  })
}

async function register(context: HttpContext, request: FastifyRequest, reply: FastifyReply): Promise<true> {
  const fields = new Fields(bodyJson(request), 'the body')
  const asked = declarationDefinitionModule().parseDeclaration(fields)
  if (context.access.status !== 'off') {
    const { view } = await context.consensus.read('default', leaderCall(reply))
    demand(request, new DeclarationNeeds(view, context.catalog).toDeclare(asked))
  }
  const declaration = respectReported(context.catalog, asked)
  const { node, host, checks } = declaration
  // Another agent may have declared the node a moment ago.
  if (host === null && context.catalog.node(node) === undefined) await settle(context, reply)
  const known = context.catalog.node(node)
  const operations = declareOperations(declaration, (id) => known?.record.services.has(id) === true)
  const makesNode = host === null && known === undefined
  if (makesNode) demand(request, [['node:write', node]])
  const creation = makesNode
    ? [createHostOperation(declarationDefinitionModule().parseHost(fields, 'NodeMeta'))]
    : []
  let [failure] = (await carryOut(context, reply, [...operations, ...creation])).errors
  // Somebody else has made the node meanwhile, and `SkipNodeUpdate` leaves it as it is.
  if (failure?.operation === operations.length)
    [failure] = (await carryOut(context, reply, operations)).errors
  if (failure === undefined) {
    await tagsTaken(context.catalog, declaration)
    return true
  }
  const operation = operations[failure.operation]
  const missing = operation?.verb === 'get' ? parseExternalKey(operation.key) : null
  if (missing?.kind !== 'service') throw refused(failure.what)
  const check = checks.find(({ serviceId }) => serviceId === missing.id)
  throw refused(`Unknown service ID '${missing.id}' for check ID '${check?.id ?? ''}'`)
}

async function deregister(context: HttpContext, request: FastifyRequest, reply: FastifyReply): Promise<true> {
  const retraction = declarationDefinitionModule().parseRetraction(new Fields(bodyJson(request), 'the body'))
  // The deletion includes the checks of the service, so this read must be current.
  const { view } = await context.consensus.read('default', leaderCall(reply))
  const { node, serviceId, checkId } = retraction
  demand(request, new DeclarationNeeds(view, context.catalog).toRetract(retraction))
  const { errors } = await carryOut(context, reply, retractOperations(view, retraction))
  if (errors[0] !== undefined) throw refused(errors[0].what)
  if (serviceId === '' && checkId === '') leaveIfFailed(context, request, node)
  return true
}

/** Waits until this node shows all that was decided so far, so that a client which reads here after the answer finds it. */
export async function settle({ consensus, externalNodes }: HttpContext, reply: FastifyReply): Promise<void> {
  await consensus.read('default', leaderCall(reply))
  await externalNodes.settled()
}

async function carryOut(
  context: HttpContext,
  reply: FastifyReply,
  operations: readonly KvOperation[],
): Promise<TransactionOutcome> {
  if (operations.length === 0) return { results: [], errors: [] }
  const result = await context.quota.propose({ type: 'kv.txn', operations }, leaderCall(reply))
  if (result.transaction === undefined) throw refused(result.error ?? 'the registration was refused')
  await settle(context, reply)
  return result.transaction
}
