import type { HealthCheck } from '../catalog/types.ts'

/** Type of a maintenance check. It is critical while it exists, and never runs. */
const MAINTENANCE_TYPE = 'maintenance'
/** Id of the check that puts a whole node into maintenance. It is Consul's id; Fabio and the CLI look for it. */
export const NODE_MAINTENANCE = '_node_maintenance'
/** Prefix of the ids of checks that put one service into maintenance. */
export const SERVICE_MAINTENANCE = '_service_maintenance:'
/** The reason of a maintenance check with `isSetAside`. Agents up to 0.7.0 recognise such a check by these words. */
export const SET_ASIDE = 'Its project sends the requests to another version.'

/** Id of the check that puts this service into maintenance. */
export function serviceMaintenanceId(serviceId: string): string {
  return `${SERVICE_MAINTENANCE}${serviceId}`
}

/** Whether a check is a maintenance check. */
export function isMaintenance({ id }: Pick<HealthCheck, 'id'>): boolean {
  return id === NODE_MAINTENANCE || id.startsWith(SERVICE_MAINTENANCE)
}

/**
 * Makes the check that keeps a service out of every answer until it is removed; with "", the node and all its services.
 * @param reason shown to people; "" for none
 */
export function maintenanceCheck(serviceId: string, reason: string): HealthCheck {
  const what = serviceId === '' ? 'node' : 'service'
  return {
    id: serviceId === '' ? NODE_MAINTENANCE : serviceMaintenanceId(serviceId),
    name: serviceId === '' ? 'Node Maintenance Mode' : 'Service Maintenance Mode',
    status: 'critical',
    notes: reason || `Maintenance mode is enabled for this ${what}, but no reason was provided.`,
    output: '',
    serviceId,
    type: MAINTENANCE_TYPE,
    interval: '',
    timeout: '',
  }
}
