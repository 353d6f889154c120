import { dropRegistration, type Registry } from '../../../discovery/health/registration.ts'

/** Removes every instance that came from Docker from the record, for an agent whose source is off. */
export function forgetContainers(registry: Registry): void {
  for (const { id, source } of [...registry.local.record().services.values()]) {
    if (source?.kind === 'docker') dropRegistration(registry, id)
  }
}
