import { isDeepStrictEqual } from 'node:util'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import type { CheckStatus } from '../../../../discovery/catalog/types.ts'
import { bodyJson } from '../../base/body.ts'
import { badRequest, notFound, refused } from '../../base/errors.ts'
import { Fields } from '../../base/fields.ts'
import { demand } from '../../base/permissions.ts'
import { firstParam } from '../../base/query.ts'
import { namedTail } from '../../base/raw-path.ts'
import { query } from '../../base/schemas.ts'
import type { HttpContext } from '../../collaborators.ts'
import { initialCheck, parseCheck, parseStatus } from '../../definitions/check-definition.ts'
import { requestFilter } from '../../filter/request-filter.ts'
import { readable } from '../../reads/readable.ts'
import type { RouteTable } from '../../route-table.ts'
import { CHECK } from '../filter-shapes.ts'
import { agentCheckJson } from '../json.ts'
import { CheckRegistrationSchema, CheckUpdateSchema, FILTER_QUERY, HealthCheckSchema } from '../schemas.ts'
import { refuseGetWithBody } from './legacy-get.ts'
import { onOwner, toChangeCheck, toRunCheck } from './own-permissions.ts'
import { ownRecord } from './own-record.ts'
import { keepRegistrations } from './registrations.ts'

const OUTPUT_LENGTH_MAX = 4_096
/** A check needs the right on its service, or on the node if it has none. */
const OF_OWNER = {
  permission: 'service:write',
  rules: 'own-copy',
  permissionsByBody: ['node:write'],
  resource: 'demanded',
} as const
const NOT_FOUND = { 404: 'Unknown' } as const
/** The verbs that report a ttl check, and the status of each. */
const VERBS: readonly (readonly [verb: string, status: CheckStatus])[] = [
  ['pass', 'passing'],
  ['warn', 'warning'],
  ['fail', 'critical'],
]

/** Checks of this node: /v1/agent/checks, check/* (Consul agent check API). */
export function addAgentCheckRoutes(routes: RouteTable, context: HttpContext): void {
  routes.add({
    method: 'GET',
    url: '/v1/agent/checks',
    permission: 'service:read',
    resource: 'filtered',
    summary: 'Checks registered with this node, by id.',
    query: query(FILTER_QUERY),
    responses: { 200: { description: 'Checks', json: Type.Record(Type.String(), HealthCheckSchema) } },
    answer: (request, reply) => list(context, request, reply),
  })
  routes.add({
    method: 'PUT',
    url: '/v1/agent/check/register',
    ...OF_OWNER,
    summary: 'Register a check of this node or of one of its services.',
    body: CheckRegistrationSchema,
    responses: { 200: { description: 'Registered' }, ...NOT_FOUND },
    answer: (request) => register(context, request),
  })
  routes.add({
    method: ['GET', 'PUT'],
    url: '/v1/agent/check/deregister/*',
    wildcard: 'id',
    ...OF_OWNER,
    summary: 'Remove a check. GET is for old clients.',
    responses: { 200: { description: 'Removed' }, ...NOT_FOUND },
    answer: (request) => deregister(context, request),
  })
  for (const [verb, status] of VERBS) {
    routes.add({
      method: ['GET', 'PUT'],
      url: `/v1/agent/check/${verb}/*`,
      wildcard: 'id',
      ...OF_OWNER,
      summary: `Report a TTL check as ${status}. GET is for old clients.`,
      query: query({ note: 'Becomes the output of the check' }),
      responses: { 200: { description: 'Reported' }, ...NOT_FOUND },
      answer: (request) => {
        refuseGetWithBody(request)
        report(
          context,
          request,
          namedTail(request, 'check ID'),
          status,
          firstParam(request.query, 'note') ?? '',
        )
      },
    })
  }
  routes.add({
    method: 'PUT',
    url: '/v1/agent/check/update/*',
    wildcard: 'id',
    ...OF_OWNER,
    summary: 'Report status and output of a TTL check.',
    body: CheckUpdateSchema,
    responses: { 200: { description: 'Reported' }, ...NOT_FOUND },
    answer: (request) => update(context, request),
  })
}

function list(context: HttpContext, request: FastifyRequest, reply: FastifyReply): object {
  const matches = requestFilter(request, CHECK)
  const record = ownRecord(context)
  const shown = readable(reply, [...record.checks], ([, { serviceId }]) => onOwner(record, serviceId, 'read'))
  const checks = shown.map(([id, check]) => [id, agentCheckJson(record, check)] as const)
  return Object.fromEntries(checks.filter(([, check]) => matches(check)))
}

async function register(context: HttpContext, request: FastifyRequest): Promise<void> {
  putCheck(context, request)
  await keepRegistrations(context)
}

async function deregister(context: HttpContext, request: FastifyRequest): Promise<void> {
  refuseGetWithBody(request)
  const id = namedTail(request, 'check ID')
  demand(request, toChangeCheck(context.local.record(), id))
  const ran = context.health.remove(id)
  const known = context.local.removeCheck(id)
  if (!ran && !known) throw unknownCheck(id)
  await keepRegistrations(context)
}

function update(context: HttpContext, request: FastifyRequest): void {
  const fields = new Fields(bodyJson(request), 'the body')
  const text = fields.string('Status')
  const status = parseStatus(text)
  if (status === null) throw badRequest(`Invalid check status: '${text}'`)
  report(context, request, namedTail(request, 'check ID'), status, fields.prose('Output'))
}

function putCheck(context: HttpContext, request: FastifyRequest): void {
  const fields = new Fields(bodyJson(request), 'the body')
  const { local, health } = context
  const name = fields.string('Name')
  if (name === '') throw badRequest('Missing check name')
  const serviceId = fields.string('ServiceID')
  const definition = parseCheck(
    fields,
    { id: name, name, serviceId, badStatus: 'Bad check status' },
    context.config.checks,
  )
  const record = local.record()
  if (serviceId !== '' && !record.services.has(serviceId)) {
    throw notFound(`ServiceID "${serviceId}" does not exist`)
  }
  demand(request, [onOwner(record, serviceId, 'write'), ...toRunCheck(record, definition)])
  if (record.checks.get(definition.id)?.serviceId !== serviceId) local.putCheck(initialCheck(definition))
  const running = health.definitions().find(({ id }) => id === definition.id)
  if (!isDeepStrictEqual(running, definition)) health.put(definition)
}

function report(
  context: HttpContext,
  request: FastifyRequest,
  id: string,
  status: CheckStatus,
  output: string,
): void {
  demand(request, toChangeCheck(context.local.record(), id))
  const outcome = context.health.report(id, status, output.slice(0, OUTPUT_LENGTH_MAX))
  if (outcome === 'unknown') throw unknownCheck(id)
  if (outcome === 'not-ttl') throw refused(`CheckID "${id}" does not have associated TTL`)
}

function unknownCheck(id: string): Error {
  return notFound(`Unknown check ID "${id}". Ensure that the check ID is passed, not the check name.`)
}
