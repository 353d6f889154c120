import type { Host } from '../../../contract/host.ts'

/** The report in which a host lists its networks and routes. */
export const NETWORKS_REPORT = 'project-networks'

/** Returns the replicated key with the subnets and slices of all cluster networks. */
export function allocationsKey({ keys }: Pick<Host, 'keys'>): string {
  return `${keys.transient}networks`
}
