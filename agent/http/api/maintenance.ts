import { Type } from 'typebox'
import { MeshError } from '../../../discovery/mesh/errors.ts'
import { HttpError, notFound } from '../base/errors.ts'
import { operationCall } from '../base/leader-call.ts'
import { demand } from '../base/permissions.ts'
import { firstParam } from '../base/query.ts'
import { query } from '../base/schemas.ts'
import type { HttpContext } from '../collaborators.ts'
import { maintenanceOrder, setMaintenance } from '../consul/agent/maintenance.ts'
import { onOwner } from '../consul/agent/own-permissions.ts'
import type { RouteTable } from '../route-table.ts'
import { nodeId, nodeName } from './node-names.ts'

const REPORT = 'maintenance'

/** Maintenance of any node through this one, because the HTTP port of the other usually listens on loopback. */
export function addRemoteMaintenance(routes: RouteTable, context: HttpContext): void {
  const { reports, local, catalog } = context
  reports.offer(REPORT, async (question) => {
    const { serviceId, serviceName, enable, reason } = Object(question)
    // The asking node has checked the right on this name, and its catalog may be behind.
    if (local.record().services.get(serviceId)?.name !== serviceName)
      throw new Error('the instance has changed')
    await setMaintenance(context, String(serviceId), { enable: enable === true, reason: String(reason) })
    return true
  })
  routes.add({
    method: 'PUT',
    url: '/api/v1/nodes/:node/maintenance',
    permission: 'node:write',
    rules: 'own-copy',
    permissionsByBody: ['service:write'],
    resource: 'demanded',
    summary: 'Begin or end the maintenance of a node, or of one instance on it.',
    query: query({ enable: 'true begins, false ends', reason: 'For people', instance: 'Id of the instance' }),
    responses: {
      200: { description: 'Done', json: Type.Object({ maintenance: Type.Boolean() }) },
      400: 'A parameter is wrong',
      404: 'No such node or instance',
      503: 'The node has not confirmed it',
    },
    answer: async (request, reply) => {
      const order = maintenanceOrder(request)
      const instance = firstParam(request.query, 'instance')
      const serviceId = instance ?? ''
      const id = nodeId(context, (request.params as { node: string }).node)
      const record = catalog.node(nodeName(context, id) ?? id)?.record
      if (record === undefined) throw notFound('that node is not in the catalog')
      demand(request, [onOwner(record, serviceId, 'write')])
      const serviceName = record.services.get(serviceId)?.name
      if (instance !== undefined && serviceName === undefined)
        throw notFound(`${record.name} has no instance with the id ${JSON.stringify(instance)}`)
      await reports
        .ask(id, REPORT, { ...order, serviceId, serviceName }, operationCall(reply))
        .catch((error) => {
          if (!(error instanceof MeshError)) throw error
          const message = `${record.name} has not confirmed it (${error.message}): run "constellation maint" on that host`
          throw new HttpError('HTTP_UNAVAILABLE', 503, message)
        })
      return { maintenance: order.enable }
    },
  })
}
