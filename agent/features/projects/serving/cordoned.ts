import { groupsOf } from '../../../../providers/projects/model/groups.ts'
import { copiesOf, liveVersions } from '../../../../providers/projects/model/record.ts'
import { type Cluster, nodeOf } from '../../../../providers/projects/schedule/cluster.ts'
import type { RouteAnswers } from '../api/route-answers.ts'

type Visits = RouteAnswers['routes']

/** Adds the cause to the routes that fail while all routed copies of their project are on cordoned hosts. Neither logs nor a rollback help then. */
export function withCordonNamed(visits: Visits, project: string, cluster: Cluster): Visits {
  const hosts = groupsOf(project, cluster.projects)
    .filter((record) =>
      liveVersions(record).some(({ shape }) => shape.services.some((each) => each.isRouted)),
    )
    .flatMap((record) => copiesOf(record).map(({ node }) => node))
  const [host] = hosts
  if (host === undefined || !hosts.every((each) => nodeOf(cluster, each)?.isCordoned)) return visits
  const closed = `${host} is cordoned, and gets no requests until \`sudo constellation uncordon ${host}\``
  return visits.map((visit) => (visit.fault === null ? visit : { closed, ...visit }))
}
