import { createHash } from 'node:crypto'
import { Type } from 'typebox'
import type { ServiceInstance } from '../../../../discovery/catalog/types.ts'
import { dropRegistration, putRegistration, sourceName } from '../../../../discovery/health/registration.ts'
import { LACKS_PERMISSION, PERMISSION_DENIED } from '../../../../runtime/consul-texts.ts'
import { bodyJson } from '../../base/body.ts'
import { badRequest, HttpError, notFound } from '../../base/errors.ts'
import { Fields } from '../../base/fields.ts'
import { demand } from '../../base/permissions.ts'
import { firstParam } from '../../base/query.ts'
import { namedTail, textTail } from '../../base/raw-path.ts'
import { sendJson } from '../../base/replies.ts'
import { query } from '../../base/schemas.ts'
import type { HttpContext } from '../../collaborators.ts'
import { parseService } from '../../definitions/service-definition.ts'
import { requestFilter } from '../../filter/request-filter.ts'
import { parseWait } from '../../reads/read-options.ts'
import { readable } from '../../reads/readable.ts'
import type { RouteTable } from '../../route-table.ts'
import { AGENT_SERVICE } from '../filter-shapes.ts'
import { agentServiceJson } from '../json.ts'
import { AgentServiceSchema, FILTER_QUERY, ServiceRegistrationSchema } from '../schemas.ts'
import { refuseGetWithBody } from './legacy-get.ts'
import { toChangeService, toRegister } from './own-permissions.ts'
import { keepRegistrations } from './registrations.ts'

/** RFC 1035 §2.3.4. */
const LABEL_LENGTH_MAX = 63
export const REGISTRATION_BYTES_MAX = 512 * 1024

/** Services of this node: /v1/agent/services, service/* (Consul agent service API). */
export function addAgentServiceRoutes(routes: RouteTable, context: HttpContext): void {
  const { local } = context
  routes.add({
    method: 'GET',
    url: '/v1/agent/services',
    permission: 'service:read',
    resource: 'filtered',
    summary: 'Services registered with this node, by id.',
    query: query(FILTER_QUERY),
    responses: { 200: { description: 'Services', json: Type.Record(Type.String(), AgentServiceSchema) } },
    answer: (request, reply) => {
      const matches = requestFilter(request, AGENT_SERVICE)
      const shown = readable(reply, [...local.record().services], ([, { name }]) => ['service:read', name])
      const services = shown.map(([id, service]) => [id, agentServiceJson(service)] as const)
      return Object.fromEntries(services.filter(([, service]) => matches(service)))
    },
  })
  addServiceRead(routes, context)
  routes.add({
    method: 'PUT',
    url: '/v1/agent/service/register',
    permission: 'service:write',
    rules: 'own-copy',
    resource: 'demanded',
    summary: 'Register a service with this node, or replace it.',
    query: query({ 'replace-existing-checks': 'Remove checks of the service that the body does not name' }),
    body: ServiceRegistrationSchema,
    responses: { 200: { description: 'Registered' } },
    bodyLimit: REGISTRATION_BYTES_MAX,
    answer: async (request) => {
      const definition = parseService(new Fields(bodyJson(request), 'the body'), context.config.checks)
      const flag = firstParam(request.query, 'replace-existing-checks')
      demand(request, toRegister(local.record(), definition))
      refuseUnannounced(context, definition.service)
      refuseForeign(context, definition.service.id)
      const replaceChecks = flag !== undefined && flag !== 'false' && flag !== '0'
      warnOfName(context, definition.service)
      putRegistration(context, definition, { replaceChecks })
      await keepRegistrations(context)
    },
  })
  routes.add({
    method: ['GET', 'PUT'],
    url: '/v1/agent/service/deregister/*',
    wildcard: 'id',
    permission: 'service:write',
    rules: 'own-copy',
    resource: 'demanded',
    summary: 'Remove a service and its checks. GET is for old clients.',
    responses: { 200: { description: 'Removed' }, 404: 'Unknown' },
    answer: async (request) => {
      refuseGetWithBody(request)
      const id = namedTail(request, 'service ID')
      demand(request, toChangeService(local.record(), id))
      deregister(context, id)
      await keepRegistrations(context)
    },
  })
}

function addServiceRead(routes: RouteTable, context: HttpContext): void {
  const { catalog, local, parking } = context
  routes.add({
    method: 'GET',
    url: '/v1/agent/service/*',
    wildcard: 'id',
    permission: 'service:read',
    resource: 'demanded',
    summary: 'One service of this node. Blocks with ?hash.',
    query: query({ hash: 'Block while this is the hash of the content', wait: 'How long to block' }),
    responses: { 200: { description: 'The service', json: AgentServiceSchema }, 404: 'Unknown' },
    handler: async (request, reply) => {
      const id = textTail(request)
      const known = firstParam(request.query, 'hash') ?? ''
      const waitMs = parseWait(firstParam(request.query, 'wait') ?? '')
      // Hashes have no order, so the query waits on another index: 1 for the content the client has, 2 for any other.
      const body = await parking.answerRequest(
        { index: known === '' ? 0 : 1, waitMs },
        {
          async read() {
            const service = local.record().services.get(id)
            if (service === undefined) throw notFound(`unknown service ID: ${id}`)
            demand(request, [['service:read', service.name]])
            const content = agentServiceJson(service)
            const hash = createHash('sha256').update(JSON.stringify(content)).digest('hex').slice(0, 16)
            return { index: hash === known ? 1 : 2, storeIndex: 2, answer: { ...content, ContentHash: hash } }
          },
          watch: (listener) => catalog.onChange({ kind: 'all' }, listener),
        },
        reply,
      )
      reply.header('x-consul-contenthash', body.ContentHash)
      return sendJson(request, reply, body)
    },
  })
}

/** A name that most resolvers cannot look up is accepted, as Consul does, with one warning. */
function warnOfName({ local, log }: HttpContext, { id, name }: ServiceInstance): void {
  if (/^[A-Za-z0-9_.-]+$/.test(name) && name.split('.').every((label) => label.length <= LABEL_LENGTH_MAX))
    return
  if (local.record().services.get(id)?.name === name) return
  log.warn(
    { service: name },
    'the name of this service cannot be found by DNS: it has other characters than letters, digits and dashes, or is too long',
  )
}

/** @throws HttpError 400 for an instance that a provider registers, because the provider would register it again. */
function refuseForeign({ local }: HttpContext, id: string): void {
  const known = local.record().services.get(id)
  const source = known === undefined ? null : sourceName(known)
  if (source !== null) throw badRequest(`Service ID "${id}" comes from ${source}: change it there`)
}

function deregister(context: HttpContext, id: string): void {
  refuseForeign(context, id)
  if (!dropRegistration(context, id)) {
    throw notFound(`Unknown service ID "${id}". Ensure that the service ID is passed, not the service name.`)
  }
}

/** The registration would succeed, and no catalog would show the service. */
function refuseUnannounced({ access }: HttpContext, { name }: ServiceInstance): void {
  if (access.mayAnnounce(access.node, name)) return
  const why = `the token of the node ${access.node} ${LACKS_PERMISSION} 'service:write' on ${JSON.stringify(name)}`
  throw new HttpError('HTTP_FORBIDDEN', 403, `${PERMISSION_DENIED}: ${why}`)
}
