import { adviseOnTargets, backupCommandOf } from '../../../../../providers/projects/backups/advice.ts'
import {
  decliningFlags,
  unsavedKeysOf,
  unsavedText,
} from '../../../../../providers/projects/backups/libraries.ts'
import {
  type BackupRecords,
  failedVerificationOf,
  isTakenOver,
  lastingLossOf,
  standingOf,
} from '../../../../../providers/projects/backups/standing.ts'
import { areAllOn, type BackupTask, savedGroupsOf } from '../../../../../providers/projects/backups/tasks.ts'
import type { BackupTarget } from '../../../../../providers/projects/model/backups/policy.ts'
import { type BackupPolicy, CLUSTER_POLICY } from '../../../../../providers/projects/model/backups/policy.ts'
import type { Advice } from '../../../../../providers/projects/model/errors.ts'
import { addressOf, groupsOf, projectOf } from '../../../../../providers/projects/model/groups.ts'
import type { Project } from '../../../../../providers/projects/model/project.ts'
import { isOnAll, isRemoved, liveVersions, without } from '../../../../../providers/projects/model/record.ts'
import type { ProjectStore } from '../../../../../providers/projects/model/store.ts'
import { withAddress } from '../../../../../providers/projects/model/wording.ts'
import { type Cluster, isLost, nodeOf } from '../../../../../providers/projects/schedule/cluster.ts'
import { advice, command, either, setTo } from '../../../../../providers/projects/spec/remedy.ts'
import { parseTarget } from '../../../../../providers/restic/target.ts'
import { overdueMs, type QueueState, taskStateOf } from '../../../../../providers/schedules/queue.ts'
import { shellQuote } from '../../../../../runtime/shell-quote.ts'
import { lasting, listed } from '../../../../../runtime/words.ts'
import { explained, type Finding, hint, type Summary } from '../../../../findings/finding.ts'
import { heldOf } from '../../backups/held.ts'
import { backupRecordsOf } from '../../backups/records.ts'
import { backupGapOf } from '../../backups/status.ts'
import { type FindingDraft, findingAbout } from '../../cluster/named-findings.ts'

const CODES = {
  backup: { failed: 'project-backup-failed', overdue: 'project-backup-overdue' },
  verify: { failed: 'project-backup-unverified', overdue: 'project-backup-unverified' },
  cluster: { failed: 'cluster-backup-failed', overdue: 'cluster-backup-overdue' },
} as const

/** Reports what is wrong with a project's or the cluster's backups. The findings name no node, since those about an absent node notify nobody. */
export function examineBackups(
  policy: BackupPolicy,
  store: Parameters<typeof backupRecordsOf>[0],
  cluster: Cluster,
): readonly Finding[] {
  const records = backupRecordsOf(store, policy, cluster)
  const taken = new Set(records.tasks.flatMap((task) => (isTakenOver(task, records) ? task.target : [])))
  return [
    ...records.tasks.flatMap((task) =>
      taken.has(task.target) ? [] : (taskFinding(policy, task, records.queue, cluster) ?? []),
    ),
    ...[...taken].map((target) => takenOver(policy, target, cluster)),
    ...unsaved(policy, cluster),
    ...unreadable(policy, records, cluster),
    ...savedGroupsOf(policy.name, cluster.projects).flatMap((each) => besideData(each, policy, cluster)),
  ]
}

function findingOf(policy: string, { projects }: Cluster, ...what: FindingDraft): Finding {
  const found = findingAbout(projects.find(({ name }) => name === policy) ?? policy, ...what)
  return policy === CLUSTER_POLICY ? without(found, 'project') : found
}

/** Returns the hints of `doctor` about local data that backups do not protect, or may not. */
export function hintAtBackups(
  projects: readonly Project[],
  policies: ReadonlyMap<string, BackupPolicy>,
): readonly Summary[] {
  const originals = projects.filter(
    (project) =>
      project.homes.length > 0 && !isRemoved(project) && !liveVersions(project)[0]?.shape.isolation,
  )
  return [
    ...Map.groupBy(new Set(originals.map(projectOf)), (name) => backupGapOf(policies.get(name), 'NAME')),
  ].flatMap(([gap, same]) =>
    gap === null ? [] : hint('projects', `${listed(same.map((name) => `"${name}"`))}: ${gap}`),
  )
}

/** Returns the hints of `doctor` about backups that nobody has restored, or whose application has not been seen to run. */
export function hintAtVerifications(
  store: Pick<ProjectStore, 'backups' | 'queues'>,
  cluster: Cluster,
): readonly Summary[] {
  const gaps = [...store.backups.values.values()].flatMap((policy) => {
    const records = backupRecordsOf(store, policy, cluster)
    const isOff = ({ kind, target }: BackupTask): boolean =>
      kind === 'verify' && target.verifyEveryMs === null && !target.declinesVerification
    const isPartial = (task: BackupTask): boolean =>
      standingOf(task, records, cluster)?.state === 'partly-verified'
    return [
      records.tasks.some(isOff) &&
        'nothing shows that the backups restore; `sudo constellation projects backup NAME --verify --verify-every 30d` proves it now and every month',
      records.tasks.some(isPartial) &&
        'the backups restore, but the application does not get healthy in isolation; try it with `sudo constellation projects restore NAME --as COPY`',
    ].flatMap((gap) => (gap ? { gap, name: `"${policy.name}"` } : []))
  })
  return [...Map.groupBy(gaps, ({ gap }) => gap)].map(([gap, same]) =>
    hint('projects', `${listed(same.map(({ name }) => name))}: ${gap}`),
  )
}

function taskFinding(
  { name }: BackupPolicy,
  task: BackupTask,
  queue: QueueState,
  cluster: Cluster,
): Finding | null {
  const { nowMs } = cluster
  const { kind, key, copy, group, target, obstacle } = task
  const { lastOk, last: latest } = taskStateOf(queue, key)
  const last = kind === 'verify' ? failedVerificationOf(task, queue) : latest
  const lateMs = overdueMs(task, queue, nowMs)
  const codes = CODES[name === CLUSTER_POLICY ? 'cluster' : kind]
  const record = cluster.projects.find((each) => each.name === group)
  const owner =
    name === CLUSTER_POLICY
      ? 'the cluster'
      : `the ${group ? `group "${record ? addressOf(record) : group}"` : `project "${name}"`}${copy && ` on ${copy}`}`
  const what = `${kind === 'verify' ? 'the verification of a' : 'the'} backup of ${owner}`
  const good =
    lastOk === null
      ? 'none has succeeded yet'
      : `the last good one was ${lasting(Math.max(0, nowMs - lastOk.startedMs))} ago`
  const about = { node: null, subject: `${name}:${key}`, ...absenceOf(target, cluster) }
  const why = obstacle === null ? '' : ` (it cannot run now: ${obstacle})`
  const retry = queue.running?.tasks.includes(key) ? ' (the next attempt is under way)' : ''
  // An interrupted backup's error is shown with its age; otherwise a cause such as "n2 is away" would read as the present state.
  const when = last?.isInterrupted ? `${lasting(Math.max(0, nowMs - last.endedMs))} ago: ` : ''
  if (last?.isOk === false)
    return findingOf(name, cluster, codes.failed, {
      ...about,
      ...explained(
        `${what} has failed${why || retry}, and ${good}`,
        when + withAddress({ address: target.address, text: last.text }),
      ),
    })
  if (lateMs === null) return null
  const run = queue.running === null ? '' : `; a run on ${queue.running.node} says "${queue.running.text}"`
  return findingOf(name, cluster, codes.overdue, {
    ...about,
    ...explained(
      `${what} is ${lasting(lateMs)} overdue${why}, and ${good}`,
      `the target is ${target.address}${run}`,
    ),
  })
}

function unreadable(policy: BackupPolicy, records: BackupRecords, cluster: Cluster): readonly Finding[] {
  const { name, targets } = policy
  return targets.flatMap((target) => {
    const tasks = records.tasks.filter((task) => task.kind === 'backup' && task.target === target)
    const { node } = parseTarget(target.address)
    // The loss of the host with the only backups is reported at once, without waiting for a check of the repository. A drained host is away on purpose.
    const areOnlyOnesLost =
      node !== null &&
      isLost(cluster, node) &&
      !nodeOf(cluster, node)?.isCordoned &&
      heldOf(policy, records, cluster, new Set([node]))?.others.length === 0
    const [reason] = tasks.flatMap(
      (task) =>
        (areOnlyOnesLost ? standingOf(task, records, cluster)?.reason : lastingLossOf(task, records)) ?? [],
    )
    if (reason === undefined) return []
    const isOfCluster = name === CLUSTER_POLICY
    return findingOf(name, cluster, isOfCluster ? 'cluster-backup-unreadable' : 'project-backup-unreadable', {
      node: null,
      subject: `${name}:${target.id}`,
      ...absenceOf(target, cluster),
      ...explained(
        `the ${areOnlyOnesLost ? 'only ' : ''}backups of ${isOfCluster ? 'the cluster' : `the project "${name}"`} cannot be read`,
        withAddress({ address: target.address, text: reason }),
      ),
      ...(areOnlyOnesLost && {
        remedy: advice`Bring their host back, or ${newTargetText(name, node, cluster)}.`,
      }),
    })
  })
}

/** Names the host that stores a backup repository as the cause of a finding, if that host is lost. */
function absenceOf({ address }: BackupTarget, cluster: Cluster): Pick<Finding, 'absentHost'> {
  const { node } = parseTarget(address)
  return node !== null && isLost(cluster, node) ? { absentHost: node } : {}
}

function takenOver({ name }: BackupPolicy, { id, address }: BackupTarget, cluster: Cluster): Finding {
  const [command, target] = [backupCommandOf(name), shellQuote(address)]
  return findingOf(name, cluster, 'project-backup-taken-over', {
    node: null,
    subject: `${name}:${id}`,
    seen: `another cluster has taken over ${address}, so ${name === CLUSTER_POLICY ? 'the cluster' : `the project "${name}"`} gets no more backups there`,
    remedy: `If this cluster is still in use, take the target back with \`${command} --to ${target} --take-over\`. Otherwise drop it with \`${command} --remove ${target}\`.`,
  })
}

function unsaved(policy: BackupPolicy, cluster: Cluster): readonly Finding[] {
  const { name, targets, excludes } = policy
  const keys = unsavedKeysOf(
    groupsOf(name, cluster.projects).filter((each) => !isRemoved(each)),
    excludes,
  )
  if (targets.length === 0 || keys.length === 0) return []
  return [
    findingOf(name, cluster, 'project-backup-incomplete', {
      node: null,
      subject: name,
      seen: `in the project "${name}", ${unsavedText(keys)}`,
      remedy: advice`If it needs no backup, run \`${backupCommandOf(name)} ${decliningFlags(policy, keys)}\`, or add it to \`exclude\` if the settings are in the file. To back it up, deploy with ${setTo('standby', false)}, and then with a standby that includes it, or without one.`,
    }),
  ]
}

function besideData(
  { name, homes, placement }: Project,
  policy: BackupPolicy,
  cluster: Cluster,
): readonly Finding[] {
  return homes
    .filter(({ node }) => areAllOn(node, policy.targets))
    .map(({ node }) =>
      findingOf(policy.name, cluster, 'project-backup-same-host', {
        node: null,
        subject: name,
        seen: `${node} has both the data of the project "${name}" and all its backups`,
        remedy: advice`Also ${newTargetText(policy.name, node, cluster)}.${isOnAll(placement) ? '' : ' Or move the project.'}`,
      }),
    )
}

function newTargetText(policy: string, avoided: string, cluster: Cluster): Advice {
  const { text, command: line, isDeploy } = adviseOnTargets(policy, { avoid: [avoided] }, cluster)
  const checkout = `, after \`sudo constellation projects checkout ${policy} FOLDER\` has written its files`
  const sentence = `${text}${isDeploy && isFolderLost(policy, cluster) ? checkout : ''}: \`${line}\``
  const project = cluster.projects.find(({ name }) => name === policy)
  const fix = isDeploy
    ? command`deploy FOLDER --name ${policy}`
    : command`projects backup ${policy} --to TARGET`
  return either(sentence, sentence, project === undefined || (isDeploy && project.follows) ? [] : fix.fixes)
}

/** Tells whether all hosts from whose folders a project was deployed are down. */
function isFolderLost(project: string, cluster: Cluster): boolean {
  const { follows, folders = {} } = cluster.projects.find(({ name }) => name === project) ?? {}
  const hosts = Object.keys(folders)
  return !follows && hosts.length > 0 && !hosts.some((host) => nodeOf(cluster, host)?.isAlive)
}

/** Reports a project that was restored from a backup, and has had no schedule for new backups since. */
export function findUnscheduledBackups(
  { name, targets }: BackupPolicy,
  { projects }: Cluster,
): readonly Finding[] {
  const isUndecided =
    targets.some(({ awaitsSchedule }) => awaitsSchedule) && targets.every(({ everyMs }) => everyMs === null)
  if (
    !isUndecided ||
    !projects.some((each) => each.name === name && !isRemoved(each) && each.current !== null)
  )
    return []
  const seen = `the project "${name}" has had no scheduled backups since its restore`
  return [findingAbout(name, 'project-backup-unscheduled', { node: null, subject: name, seen })]
}
