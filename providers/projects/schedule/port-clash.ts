import { adding, RefusedFor } from '../model/amendment.ts'
import type { ProjectError } from '../model/errors.ts'
import type { Project } from '../model/project.ts'
import type { Cluster } from './cluster.ts'
import { whyPortInUse } from './eligibility.ts'
import { refused } from './placement-change.ts'

/**
 * Returns the refusal for hosts that cannot run a project. If another project has one of its ports there, the refusal advises `--unpublish`.
 * @param hosts by default all
 */
export function refusedByHosts(
  message: string,
  project: Project,
  cluster: Cluster,
  hosts: readonly string[] = cluster.nodes.map(({ name }) => name),
): ProjectError {
  const newest = project.versions.slice(-1)
  const routing = newest[0]?.shape.routing
  if (routing?.unpublish || hosts.every((host) => whyPortInUse(project.name, newest, host, cluster) === null))
    return refused(message)
  if (routing === undefined)
    return refused(message, 'publish another port; for a web port, deploy with --domain NAME --unpublish')
  const caveat =
    'with --unpublish the web port answers only through the domain; to keep it open, publish another port'
  const remedy = 'deploy with --unpublish if the domain leads to that port, or else publish another port'
  return new RefusedFor([{ message, remedy, amendment: { ...adding('--unpublish'), caveat } }])
}
