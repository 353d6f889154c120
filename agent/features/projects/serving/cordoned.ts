import { groupsOf } from '../../../../providers/projects/model/groups.ts'
import { copiesOf, liveVersions } from '../../../../providers/projects/model/record.ts'
import { type Cluster, nodeOf } from '../../../../providers/projects/schedule/cluster.ts'

/** Says that all routed copies of a project are on cordoned hosts; null unless they are. Neither logs nor a rollback help then. */
export function whyCordoned(project: string, cluster: Cluster): string | null {
  const hosts = groupsOf(project, cluster.projects)
    .filter((record) =>
      liveVersions(record).some(({ shape }) => shape.services.some((each) => each.isRouted)),
    )
    .flatMap((record) => copiesOf(record).map(({ node }) => node))
  const [host] = hosts
  if (host === undefined || !hosts.every((each) => nodeOf(cluster, each)?.isCordoned)) return null
  return `${host} is cordoned, and gets no requests until \`sudo constellation uncordon ${host}\``
}
