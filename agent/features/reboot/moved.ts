import { listed } from '../../../runtime/words.ts'
import type { ProjectHosts } from '../../contract/views.ts'

/** The hosts on which each project serves. */
export type ServingHosts = readonly Pick<ProjectHosts, 'name' | 'hosts'>[]

/** Returns a line for each project that served on a node before, and now serves only on other hosts. */
export function movedLines(node: string, before: ServingHosts, after: ServingHosts): readonly string[] {
  return after
    .filter(({ hosts }) => hosts.length > 0 && !hosts.includes(node))
    .filter(({ name }) => before.some((each) => each.name === name && each.hosts.includes(node)))
    .map(({ name, hosts }) => `moved: "${name}" now runs on ${listed(hosts)}`)
}
