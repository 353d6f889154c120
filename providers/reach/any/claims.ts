import { lacksRequirement } from '../../../discovery/catalog/requirements.ts'
import type { CatalogInstance, HealthCheck } from '../../../discovery/catalog/types.ts'
import { SERVICE_MAINTENANCE } from '../../../discovery/health/maintenance.ts'

/** The tag of the copy that takes writes. */
export const PRIMARY = 'primary'

/** Whether only one copy may have this tag, which is in lower case. The two words mean the same. */
export function isExclusive(tag: string): boolean {
  return tag === PRIMARY || tag === 'master'
}

/** Whether a copy has an exclusive tag. */
export function claims({ service }: CatalogInstance): boolean {
  return service.tags.some((tag) => isExclusive(tag.toLowerCase()))
}

/**
 * The copies that have an exclusive tag and may take writes: their host is alive and their own checks do not fail. A cordon,
 * maintenance or a missing requirement keeps traffic away, but does not stop a database.
 */
export function livingClaims(copies: readonly CatalogInstance[]): readonly CatalogInstance[] {
  return copies.filter((copy) => claims(copy) && copy.node.alive && !copy.checks.some(showsDeath))
}

function showsDeath(check: HealthCheck): boolean {
  if (check.status !== 'critical' || check.serviceId === '') return false
  return !check.id.startsWith(SERVICE_MAINTENANCE) && !lacksRequirement({ checks: [check] })
}
