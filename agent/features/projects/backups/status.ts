import { hasVerifiedFormerProject, standingOf } from '../../../../providers/projects/backups/standing.ts'
import { savedGroupsOf } from '../../../../providers/projects/backups/tasks.ts'
import {
  type BackupPolicy,
  type BackupTarget,
  CLUSTER_POLICY,
  formerTargetsOf,
} from '../../../../providers/projects/model/backups/policy.ts'
import { groupsOf } from '../../../../providers/projects/model/groups.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import { copiesOf, isRemoved } from '../../../../providers/projects/model/record.ts'
import {
  type Cluster,
  currentReport,
  isLost,
  serves,
} from '../../../../providers/projects/schedule/cluster.ts'
import { standbyWithCopy } from '../../../../providers/projects/schedule/standby/choosing.ts'
import {
  hasNewInput,
  nextRunMs,
  type TaskResult,
  taskStateOf,
} from '../../../../providers/schedules/queue.ts'
import { byName } from '../../../../runtime/text.ts'
import { listed } from '../../../../runtime/words.ts'
import type { ProjectsContext } from '../cluster/context.ts'
import type { ListedBackup } from '../contract/backup-operations.ts'
import type { BackedUpProjects, BackupEntry, BackupStatus, BackupTaskStatus } from '../contract/backups.ts'
import { backupRecordsOf } from './records.ts'

const time = (ms: number): string => new Date(ms).toISOString()

/** Returns the status of a backup policy and its runs, as a user with read access may see it. It contacts no backup target. */
export function backupStatusOf(
  { store, clusterOf }: Pick<ProjectsContext, 'store' | 'clusterOf'>,
  policy: BackupPolicy | undefined,
): BackupStatus {
  if (policy === undefined) return { targets: [], tasks: [], running: null, dumps: [], excludes: [] }
  const cluster = clusterOf()
  const records = backupRecordsOf(store, policy, cluster)
  const { queue } = records
  const { running } = queue
  const tasks = records.tasks.map((task): BackupTaskStatus => {
    const { key, kind, copy, group, obstacle, target } = task
    const state = taskStateOf(queue, key)
    const nextMs = nextRunMs(task, state, cluster.nowMs)
    // A scheduled backup or verification counts as requested if it has never run, or if the fingerprint of its input has changed.
    const isNew = state.last === null || hasNewInput(task, state.last)
    const isRequested = state.isRequested || (isNew && nextMs !== null)
    const [standing, warning] = [standingOf(task, records, cluster), state.lastOk?.facts?.warning]
    const isOutdated = hasVerifiedFormerProject(task, records, cluster)
    return {
      ...{ key, kind, copy, obstacle, address: target.address },
      ...(group && { group }),
      state: running?.tasks.includes(key) ? 'running' : isRequested ? 'requested' : 'idle',
      next: nextMs === null ? null : time(nextMs),
      last: isOutdated ? null : resultOf(state.last),
      lastOk: isOutdated ? null : resultOf(state.lastOk),
      ...(standing && { standing }),
      ...(warning && { warning }),
    }
  })
  const formerTargets = formerTargetsOf(policy).map(({ address }) => address)
  return {
    targets: policy.targets.map(({ address, secret, hostKey, everyMs, verifyEveryMs, keep }) => ({
      address,
      secret,
      hostKey,
      everyMs,
      verifyEveryMs,
      keep,
    })),
    ...(formerTargets.length > 0 && { formerTargets }),
    tasks,
    running: running && { node: running.node, text: running.text, since: time(running.startedMs) },
    dumps: policy.dumps.map(({ service, recipe }) => ({ service, recipe })),
    excludes: [...policy.excludes],
  }
}

export function backupEntryOf(backup: ListedBackup): BackupEntry {
  const { id, atMs, version, method, copy, group, bytes, places } = backup
  return { id, at: time(atMs), version, method, copy, ...(group && { group }), bytes, places: [...places] }
}

/** Returns the projects that have a backup target, including removed projects. */
export function backedUpProjects({ store, clusterOf }: ProjectsContext): BackedUpProjects['projects'] {
  const cluster = clusterOf()
  return [...store.backups.values.values()]
    .filter(({ name, targets }) => name !== CLUSTER_POLICY && targets.length > 0)
    .map(({ name }) => {
      const records = groupsOf(name, cluster.projects)
      const damaged = records.filter((each) => damageOf(each, cluster) !== null)
      // While a service group needs a restore, the project's stateless groups do not count as still starting: they may be waiting for the damaged group.
      const awaited = damaged.length > 0 ? savedGroupsOf(name, records) : records
      return {
        name,
        damage: damageOf(damaged[0], cluster),
        ...(records.length > 1 && { groups: damaged.map((each) => each.name) }),
        isPending: awaited.some((each) => !damaged.includes(each) && isPending(each, cluster)),
      }
    })
    .sort(byName)
}

/** Says why a project needs a restore. Null if it is serving, is being moved or has a standby that can take over, since a restore would lose writes. */
function damageOf(project: Project | undefined, cluster: Cluster): string | null {
  if (project === undefined || isRemoved(project) || project.move !== null) return null
  const copies = copiesOf(project)
  if (copies.some((copy) => serves(project, copy, cluster))) return null
  if (standbyWithCopy(project, cluster) !== null) return null
  const lost = [...project.homes, ...copies].find(({ node }) => isLost(cluster, node))
  if (lost !== undefined) return `${lost.node} is lost`
  const report = copies
    .map((copy) => currentReport(project, copy, cluster))
    .find((each) => each?.state === 'no-data' || each?.state === 'failed')
  return report ? `${report.node}: ${report.text}` : null
}

function isPending(project: Project, cluster: Cluster): boolean {
  if (isRemoved(project) || project.move !== null || copiesOf(project).length === 0) return false
  return copiesOf(project).every(
    (copy) => (currentReport(project, copy, cluster)?.state ?? 'working') === 'working',
  )
}

function resultOf(result: TaskResult | null): BackupTaskStatus['last'] {
  return result && { isOk: result.isOk, text: result.text, node: result.node, at: time(result.endedMs) }
}

/** Says what to do if a project's local data have no backup target, no schedule, or only targets on their own host; otherwise null. */
export function backupGapOf(
  policy: { readonly targets: readonly Pick<BackupTarget, 'address' | 'everyMs'>[] } | undefined,
  name: string,
): string | null {
  const { targets = [] } = policy ?? {}
  const command = `sudo constellation projects backup ${name}`
  if (targets.length === 0) return `the data have no backup; \`${command} --to TARGET\` adds one`
  if (targets.every(({ everyMs }) => everyMs === null))
    return `the data are backed up only on request; \`${command} --every 1d\` adds a schedule`
  return targets.every(({ address }) => address.startsWith('/'))
    ? 'all backups go to a path on the host with the data; unless that is mounted from another machine, add a target'
    : null
}

/** Warns of the targets whose backups cannot be read, so that nobody relies on them when they confirm a change; null if there is none. */
export function unreadableWarning(tasks: readonly BackupTaskStatus[]): string | null {
  const addresses = new Set(
    tasks.flatMap(({ address, standing }) => (standing?.state === 'unreadable' ? address : [])),
  )
  return addresses.size === 0 ? null : `the backups in ${listed([...addresses])} cannot be read at present`
}
