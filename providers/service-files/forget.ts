import { dropRegistration, type Registry } from '../../discovery/health/registration.ts'

/** Removes the instances that files registered in an earlier run, for a node that follows no folder. */
export function dropFileServices(registry: Registry): void {
  for (const { id, source } of registry.local.record().services.values()) {
    if (source?.kind === 'file') dropRegistration(registry, id)
  }
}
