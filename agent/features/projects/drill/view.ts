import { backupQueueOf } from '../../../../providers/projects/model/backups/policy.ts'
import { mayBegin } from '../../../../providers/projects/model/conflicts.ts'
import { addressOf, projectOf } from '../../../../providers/projects/model/groups.ts'
import { type JobHistory, runningIn } from '../../../../providers/projects/model/job-history.ts'
import { modeOf } from '../../../../providers/projects/model/mode.ts'
import {
  allowsTakeover,
  dataHolderOf,
  epochOf,
  isPooled,
  type PooledProject,
} from '../../../../providers/projects/model/pooled.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import { isVerification } from '../../../../providers/projects/model/record.ts'
import { type Cluster, serves, statusOf } from '../../../../providers/projects/schedule/cluster.ts'
import { candidates } from '../../../../providers/projects/schedule/eligibility.ts'
import type { QueueState } from '../../../../providers/schedules/queue.ts'
import type { ProjectHosts, ProjectStanding } from '../../../contract/views.ts'

/* Tells `constellation drill` and `upgrade` where projects serve, what they lack, and which of their work would be interrupted. */

interface RunningWork {
  readonly runs: { readonly values: ReadonlyMap<string, JobHistory> }
  readonly queues: { readonly values: ReadonlyMap<string, QueueState> }
}

/** Tells a failover drill on which hosts each project, or each service group of a split project, serves. */
export function hostsOfProjects(cluster: Cluster): readonly ProjectHosts[] {
  return cluster.projects.map((record) => ({
    name: addressOf(record),
    record: record.name,
    project: projectOf(record),
    hosts: hostsOf(record, cluster),
    runningOn: runningOn(record, cluster),
    canMove: canMove(record, cluster),
    failsBack: record.placement.failsBack && modeOf(record).isRelocatable,
  }))
}

/** Lists all rollouts and moves, and the running jobs and backups that a drain of `node` would cut short, as sentences. */
export function workUnderWay(
  node: string,
  cluster: Cluster,
  { runs, queues }: RunningWork,
): readonly string[] {
  const sentences = cluster.projects.flatMap((record) => {
    const project = projectOf(record)
    const isBusy = !mayBegin('drill', record)
    if (isBusy && isVerification(record)) return `a backup is being verified in "${project}"`
    if (isBusy && record.rollout !== null) return `"${project}" is rolling out version ${record.rollout.to}`
    if (isBusy || record.assignments.some(({ role }) => role === 'leaving')) return `"${project}" is moving`
    if (!hostsOf(record, cluster).includes(node) || !canMove(record, cluster)) return []
    // The project's jobs and backups on other hosts count too, because they may use the database that the drill would move.
    const running = [...runs.values].filter(
      ([key, history]) => key.startsWith(`${project}/`) && runningIn(history),
    )
    return [
      ...running.map(([key]) => `the job "${key}" is running`),
      ...(queues.values.get(backupQueueOf(project))?.running ? [`a backup of "${project}" is running`] : []),
    ]
  })
  return [...new Set(sentences)]
}

/** Tells an upgrade what each project lacks, so that it can wait until all have come back. */
export function projectStandings(cluster: Cluster): readonly ProjectStanding[] {
  return cluster.projects.map((record) => {
    const name = addressOf(record)
    const wanted = record.assignments.filter(({ version }) => version !== null)
    const absent = wanted.filter((each) => !serves(record, each, cluster))
    const gaps = [
      ...absent.map(({ node }) => `"${name}" does not serve on ${node}`),
      ...(wanted.length > 0 && isPooled(record) && record.standby.isWanted
        ? standbyGaps(record, cluster)
        : []),
    ]
    if (!isPooled(record) || record.standby.node === null) return { name, gaps }
    const { state, node: standby, writes } = record.standby
    const pair = { holder: dataHolderOf(record), standby }
    return {
      name,
      gaps,
      ...(state === 'armed' && { armed: pair }),
      ...(writes !== undefined && { confirms: pair }),
    }
  })
}

function standbyGaps(record: PooledProject, cluster: Cluster): readonly string[] {
  const name = addressOf(record)
  const { node, state, takeover } = record.standby
  const pool = node !== null && statusOf(cluster, node) === 'up' && cluster.poolsOf(record.name).get(node)
  const hasCopy = pool && pool.problem === null && pool.currentEpoch === epochOf(record)
  const lacksArming = takeover === 'auto' && cluster.survivesVoterLoss && state !== 'armed'
  return [
    ...(hasCopy ? [] : [`"${name}" has no standby with a current copy`]),
    ...(lacksArming ? [`"${name}" is not armed`] : []),
    ...(allowsTakeover(record) ? [] : [`the writes of "${name}" are not confirmed`]),
  ]
}

function hostsOf(record: Project, cluster: Cluster): readonly string[] {
  return record.assignments.flatMap((each) => (serves(record, each, cluster) ? each.node : [])).sort()
}

function runningOn({ name, assignments }: Project, cluster: Cluster): readonly string[] {
  const runs = (node: string): boolean =>
    statusOf(cluster, node) === 'up' && cluster.reportsOf(name).get(node)?.running != null
  return assignments.flatMap(({ node, version }) => (version !== null && runs(node) ? node : [])).sort()
}

function canMove(record: Project, cluster: Cluster): boolean {
  if (isPooled(record)) return record.standby.node !== null
  return modeOf(record).isRelocatable && candidates(record, cluster).length > 0
}
