import { isDeepStrictEqual } from 'node:util'
import type { LocalCatalog, ServiceInstance } from '../catalog/types.ts'
import { catalogCheck } from './check-state.ts'
import { isMaintenance } from './maintenance.ts'
import type { CheckDefinition, HealthRunner } from './types.ts'

/** An instance and its checks. */
export interface Registration {
  readonly service: ServiceInstance
  readonly checks: readonly CheckDefinition[]
}

/** Where registrations go: this node's record, and the runner of its checks. */
export interface Registry {
  readonly local: Pick<LocalCatalog, 'record' | 'putService' | 'removeService' | 'putCheck' | 'removeCheck'>
  readonly health: Pick<HealthRunner, 'put' | 'remove' | 'definitions'>
}

/**
 * Registers an instance with its checks, or replaces it. The catalog accepts a check only after its service, so both are
 * added in one turn of the event loop; no reader sees the instance without its checks. Known checks keep their last result,
 * and registering the same again changes nothing.
 * @param options.replaceChecks whether to remove checks of the instance that are not in the registration
 * @throws CatalogError, without any change
 */
export function putRegistration(
  { local, health }: Registry,
  registration: Registration,
  options: { readonly replaceChecks: boolean },
): void {
  const { checks } = registration
  const before = local.record()
  const previous = before.services.get(registration.service.id)
  const service = withOverriddenTags(registration.service, previous)
  try {
    if (!isDeepStrictEqual(previous, service)) local.putService(service)
    for (const check of checks) {
      if (before.checks.get(check.id)?.serviceId === service.id) continue
      local.putCheck(catalogCheck(check, { status: check.initialStatus, output: '' }))
    }
  } catch (error) {
    // Undo everything: without all its checks the instance would count as passing.
    for (const { id } of checks) if (!before.checks.has(id)) local.removeCheck(id)
    if (previous === undefined) local.removeService(service.id)
    else local.putService(previous)
    throw error
  }
  if (options.replaceChecks) removeOtherChecks({ local, health }, registration)
  const running = new Map(health.definitions().map((check) => [check.id, check]))
  for (const check of checks) {
    if (!isDeepStrictEqual(running.get(check.id), check)) health.put(check)
  }
}

/** Removes an instance and its checks. False if there is none with this id. */
export function dropRegistration(
  {
    local,
    health,
  }: {
    readonly local: Pick<Registry['local'], 'record' | 'removeService'>
    readonly health: Pick<Registry['health'], 'remove' | 'definitions'>
  },
  id: string,
): boolean {
  if (!local.record().services.has(id)) return false
  // Stop the checks first: they must not write results for a service that is gone.
  for (const check of health.definitions()) if (check.serviceId === id) health.remove(check.id)
  return local.removeService(id)
}

/** Names the source of an instance within a sentence; null if it was registered through the API. */
export function sourceName({ source }: ServiceInstance): string | null {
  if (source === undefined) return null
  return source.kind === 'file' ? `the file ${source.name}` : `the container ${source.name}`
}

/** A file is read again at every start. That must not undo tags set through the catalog, unless its own tags have changed. */
function withOverriddenTags(
  service: ServiceInstance,
  previous: ServiceInstance | undefined,
): ServiceInstance {
  if (previous === undefined || service.source === undefined || !service.enableTagOverride) return service
  if (!isDeepStrictEqual(previous.registeredTags, service.tags)) return service
  return { ...service, tags: previous.tags, registeredTags: service.tags }
}

function removeOtherChecks({ local, health }: Registry, { service, checks }: Registration): void {
  const kept = new Set(checks.map(({ id }) => id))
  for (const { id, serviceId } of [...local.record().checks.values()]) {
    // Maintenance checks do not belong to a registration. They end only on request.
    if (serviceId !== service.id || kept.has(id) || isMaintenance({ id })) continue
    health.remove(id)
    local.removeCheck(id)
  }
}
