import type { Feature } from '../../contract/feature.ts'

/** Consul's prepared queries: stored lookups of a service, which HTTP and DNS run by name. */
export const QUERIES: Feature = {
  name: 'queries',
  load: () => import('./part.ts'),
}
