import type { FastifyRequest } from 'fastify'
import {
  isMaintenance,
  maintenanceCheck,
  NODE_MAINTENANCE,
  serviceMaintenanceId,
} from '../../../../discovery/health/maintenance.ts'
import { badRequest, notFound } from '../../base/errors.ts'
import { demand } from '../../base/permissions.ts'
import { firstParam, parseBoolean } from '../../base/query.ts'
import { namedTail } from '../../base/raw-path.ts'
import { query } from '../../base/schemas.ts'
import type { HttpContext } from '../../collaborators.ts'
import type { RouteTable } from '../../route-table.ts'
import { toChangeService } from './own-permissions.ts'
import { keepRegistrations } from './registrations.ts'

const QUERY = query({ enable: 'true begins, false ends', reason: 'Shown in the notes of the check' })
const REASON_LENGTH_MAX = 4_096

/** Maintenance mode: /v1/agent/maintenance, /v1/agent/service/maintenance/{id} (Consul agent API). */
export function addMaintenanceRoutes(routes: RouteTable, context: HttpContext): void {
  const { local } = context
  routes.add({
    method: 'PUT',
    url: '/v1/agent/maintenance',
    permission: 'agent:write',
    rules: 'own-copy',
    resource: 'own-node',
    orPermission: 'node:write',
    summary: 'Take this node and all its services out, or back in. Survives a restart.',
    query: QUERY,
    responses: { 200: { description: 'Done' } },
    answer: (request) => set(context, request, ''),
  })
  routes.add({
    method: 'PUT',
    url: '/v1/agent/service/maintenance/*',
    wildcard: 'id',
    permission: 'service:write',
    rules: 'own-copy',
    resource: 'demanded',
    summary: 'Take a service of this node out, or back in. Survives a restart.',
    query: QUERY,
    responses: { 200: { description: 'Done' }, 404: 'Unknown' },
    answer: async (request) => {
      const id = namedTail(request, 'service ID')
      // Consul checks the query before it looks for the service.
      wanted(request)
      if (!local.record().services.has(id)) {
        throw notFound(
          `Unknown service ID "${id}". Ensure that the service ID is passed, not the service name.`,
        )
      }
      demand(request, toChangeService(local.record(), id))
      return set(context, request, id)
    },
  })
}

async function set(context: HttpContext, request: FastifyRequest, serviceId: string): Promise<void> {
  await setMaintenance(context, serviceId, maintenanceOrder(request))
}

interface MaintenanceOrder {
  readonly enable: boolean
  readonly reason: string
}

/** Reads `?enable` and `?reason`. @throws HttpError 400 */
export function maintenanceOrder(request: FastifyRequest): MaintenanceOrder {
  const enable = wanted(request)
  const reason = firstParam(request.query, 'reason') ?? ''
  if (reason.length > REASON_LENGTH_MAX) {
    throw badRequest(`the reason has ${reason.length} characters, the limit is ${REASON_LENGTH_MAX}`)
  }
  return { enable, reason }
}

/** Begins or ends the maintenance of an instance of this node, or with '' of the node. @throws HttpError if it cannot be saved */
export async function setMaintenance(
  context: HttpContext,
  serviceId: string,
  { enable, reason }: MaintenanceOrder,
): Promise<void> {
  const { local, log } = context
  const id = serviceId === '' ? NODE_MAINTENANCE : serviceMaintenanceId(serviceId)
  const known = local.record().checks.get(id)
  if (enable) local.putCheck(maintenanceCheck(serviceId, reason))
  else if (known !== undefined && isMaintenance(known)) local.removeCheck(id)
  if (enable !== (known !== undefined)) {
    log.info({ service: serviceId, reason }, enable ? 'maintenance mode begins' : 'maintenance mode ends')
  }
  await keepRegistrations(context)
}

function wanted({ query }: FastifyRequest): boolean {
  const value = firstParam(query, 'enable') ?? ''
  if (value === '') throw badRequest('Missing value for enable')
  const enable = parseBoolean(value)
  if (enable === null) throw badRequest(`Invalid value for enable: ${JSON.stringify(value)}`)
  return enable
}
