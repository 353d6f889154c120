import { lacksRoute } from '../../../../providers/projects/model/pooled.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import { versionOf } from '../../../../providers/projects/model/record.ts'
import { type Cluster, nodeOf } from '../../../../providers/projects/schedule/cluster.ts'
import type { CopySummary, ProjectStatus } from '../../../../providers/projects/schedule/summary.ts'
import type { Disruption } from '../../../findings/outages.ts'
import type { ProjectObservation } from '../contract/surveys.ts'
import { shownSummary } from './summary.ts'

/** What a node knows when it shows the status of a project. */
export interface ProjectEvidence {
  readonly cluster: Cluster
  /** This node has no leader, so records and reports may be outdated. */
  readonly mayBeStale: boolean
  /** The hosts' live answers on whether the project serves; absent for a command that watches a change, which relies on stored status reports. */
  readonly observation?: ProjectObservation | undefined
}

/** Returns the status of a project or service group for users. Given the hosts' live `observation`, it is `running` only if visitors are served. */
export function observedStatus(
  project: Project,
  { cluster, mayBeStale, observation }: ProjectEvidence,
  isLeaseWaived = false,
): ProjectStatus {
  if (observation === undefined || project.wanted !== 'running')
    return shownSummary(project, cluster, mayBeStale, isLeaseWaived)
  const isConfirmed = project.assignments.some(({ node }) => observation.ofCopy(project.name, node) === null)
  const isStale = mayBeStale && !isConfirmed
  const reported = shownSummary(project, cluster, isStale || (mayBeStale && isLeaseWaived), isLeaseWaived)
  const status = withObservedCopies(project, reported, observation)
  // The scheduler counts a host as away while its Docker hangs, but the containers may go on serving.
  const mayServe = ({ node, state, assignment }: CopySummary): boolean =>
    state === 'unreachable' &&
    assignment.version !== null &&
    nodeOf(cluster, node)?.isAlive === true &&
    observation.ofCopy(project.name, node)?.state === 'unknown'
  if (status.state === 'down' && !mayBeStale && status.copies.some(mayServe))
    return { ...status, state: 'unknown' }
  if (status.state === 'starting') return withServingCopies(project, status, observation)
  if (status.state !== 'running' && status.state !== 'degraded') return status
  if (isStale) return { ...status, state: 'unknown', ready: 0 }
  const routes = observation.ofRoutes(project.name) ?? waitingWrites(project, cluster)
  if (routes === null || (status.state === 'degraded' && routes.state !== 'down')) return status
  return { ...status, state: routes.state, text: `${routes.cause}; its containers run` }
}

/** Reports that a project's writes hang under `--confirm-writes`: from the loss of its standby until the primary has recorded that it is alone. */
export function waitingWrites({ standby }: Project, cluster: Cluster): Disruption | null {
  const { writes = 'alone', node = null } = standby ?? {}
  if (writes === 'alone' || node === null || nodeOf(cluster, node)?.isAlive) return null
  return { state: 'degraded', cause: `its writes wait for the standby ${node}, which is away` }
}

/** Counts serving replicas as ready before their hosts report it. The project stays `starting`, because scripts take `running` to mean it is done. */
function withServingCopies(
  project: Project,
  status: ProjectStatus,
  observation: ProjectObservation,
): ProjectStatus {
  const { name } = project
  const serving = status.copies.filter(
    ({ node, role, assignment }) =>
      role === 'copy' && assignment.version !== null && observation.ofCopy(name, node) === null,
  )
  if (serving.length <= status.ready || observation.ofRoutes(name) !== null) return status
  const hasRoute = serving.some(({ assignment }) => {
    const version = versionOf(project, assignment.version)
    return version !== undefined && !lacksRoute(version)
  })
  const does = hasRoute ? 'it serves its visitors' : 'its containers run'
  return { ...status, ready: serving.length, text: `${does}; its hosts are finishing the start` }
}

/** Corrects a project's status for replicas whose stored report says `ready`, but whose hosts do not confirm that now. */
function withObservedCopies(
  { name }: Project,
  status: ProjectStatus,
  observation: ProjectObservation,
): ProjectStatus {
  const disruptions = status.copies.map(({ node, state, assignment }) =>
    state === 'ready' && assignment.version !== null ? observation.ofCopy(name, node) : null,
  )
  const found = disruptions.flatMap((each) => each ?? [])
  const first = found.find(({ state }) => state === 'unknown') ?? found[0]
  if (first === undefined) return status
  // Replicas that do not serve are shown as `unreachable` or `working`, because `sick` would make an older CLI stop watching the deploy or move.
  const copies = status.copies.map((copy, index): CopySummary => {
    const seen = disruptions[index]
    return seen
      ? { ...copy, state: seen.state === 'unknown' ? 'unreachable' : 'working', text: seen.cause }
      : copy
  })
  const ready = Math.max(0, status.ready - found.length)
  const corrected = { ...status, copies, ready }
  if (status.state !== 'running' && status.state !== 'degraded') return corrected
  return ready === 0
    ? { ...corrected, state: first.state, text: first.cause }
    : { ...corrected, state: 'degraded', text: `${ready} of ${status.wanted} copies serve; ${first.cause}` }
}
