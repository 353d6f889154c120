/* What may be said about the last good backup on a target, from the records of its checks and verifications. */

import { parseJson } from '../../../runtime/json.ts'
import { parseTarget } from '../../restic/target.ts'
import {
  hasNewInput,
  type QueueState,
  type TaskOutcome,
  type TaskResult,
  taskStateOf,
} from '../../schedules/queue.ts'
import { itemsText } from '../model/data-keys.ts'
import { generationOf, parseGeneration } from '../model/generation.ts'
import { dataHolderOf } from '../model/pooled.ts'
import type { Project } from '../model/project.ts'
import { versionOf } from '../model/record.ts'
import type { DataItem } from '../model/version.ts'
import { type Cluster, isLost } from '../schedule/cluster.ts'
import { whyDown } from '../schedule/eligibility.ts'
import { needsRepair } from './damage.ts'
import type { BackupTask } from './tasks.ts'

/** How far a backup can be trusted, worst first. `partly-verified`: files and dumps were restored, but the application did not get healthy. */
const STANDINGS = ['unreadable', 'not-verified', 'partly-verified', 'verified'] as const

export interface BackupStanding {
  readonly state: (typeof STANDINGS)[number]
  /** Why the backup is not verified, in one line; null if it is. */
  readonly reason: string | null
}

/** The backup and verification tasks of one backup policy, and their stored results. */
export interface BackupRecords {
  readonly tasks: readonly BackupTask[]
  /** The state of the task queue that runs the policy's backups and their verifications. */
  readonly queue: QueueState
  /** The state of the task queue that checks whether the policy's backups can still be read. */
  readonly checks: QueueState
}

/** An unreachable backup target is a fault after more than this many failed checks in a row. With the pauses between them, that is 15 minutes. */
const FAILURES_TOLERATED = 4

/** Says how far a task's last backup can be trusted; null before the first one, or if verifications are off and nothing is known to be wrong. */
export function standingOf(
  task: BackupTask,
  records: BackupRecords,
  cluster: Cluster,
): BackupStanding | null {
  const { tasks, queue } = records
  const { lastOk } = taskStateOf(queue, task.key)
  if (task.kind !== 'backup' || lastOk === null) return null
  const peer = parseTarget(task.target.address).node
  const unreadable =
    peer !== null && isLost(cluster, peer) ? whyDown(cluster, peer) : failedCheckOf(task, records)?.text
  if (unreadable) return { state: 'unreadable', reason: unreadable }
  const doubt = formerProjectDoubt(lastOk, task, cluster) ?? laterDataDoubt(lastOk, task, cluster)
  if (doubt !== null) return { state: 'not-verified', reason: doubt }
  const standings = tasks.flatMap(
    (each) => (each.covers?.includes(task.key) && verifiedBy(each, queue)) || [],
  )
  const [worst] = standings.sort((a, b) => STANDINGS.indexOf(a.state) - STANDINGS.indexOf(b.state))
  if (worst !== undefined || !needsRepair(queue, task)) return worst ?? null
  return { state: 'not-verified', reason: 'a reader has met damage, which the next backup repairs' }
}

/**
 * Says why a backup may be from before the first deploy of the present project, whose data need not be those in the backup; otherwise null. The policy
 * and its results outlast a removal. No new backup is due for that, since a restore would then prefer it to the last one of the former data.
 */
function formerProjectDoubt(result: TaskResult, task: BackupTask, cluster: Cluster): string | null {
  const record = cluster.projects.find(({ name }) => name === task.record)
  if (record === undefined || !predatesVersions(result, record)) return null
  if (
    record.homes.some((each) => each.restoredBy) ||
    record.standby?.epochs.some((each) => each.restoredFrom)
  )
    return null
  // The times may come from a wrong clock, so a backup of the same write history is not doubted.
  const present = generationOf(record, task.copy || dataHolderOf(record))
  const saved = parseGeneration(result.facts?.generation)
  if (present === null || [present, ...present.earlier].some(({ branch }) => branch === saved?.branch))
    return null
  if (record.versions[0]?.number === 1) return 'it is from before the project was removed and deployed anew'
  // The record has dropped its first version, so only the write history is left as a sign.
  return saved && 'it is older than all kept versions, and may be of a former project of this name'
}

/** Names the volumes and folders that the project has got since a backup; null if there are none. */
function laterDataDoubt({ facts }: TaskResult, task: BackupTask, cluster: Cluster): string | null {
  const record = cluster.projects.find(({ name }) => name === task.record)
  if (record === undefined) return null
  const dataOf = (version: number | null): readonly DataItem[] | undefined =>
    versionOf(record, version)?.shape.data
  // The result of a backup by 0.8.0 or earlier has no keys, so they are known only while its version is kept.
  const saved = parseJson(facts?.dataKeys ?? '') ?? dataOf(Number(facts?.version))?.map(({ key }) => key)
  if (!Array.isArray(saved)) return null
  const later = (dataOf(record.current) ?? []).filter(
    ({ key, scope }) => scope === 'local' && !saved.includes(key),
  )
  return later.length === 0 ? null : `it is of version ${facts?.version}, which lacks ${itemsText(later)}`
}

/** Tells whether the last verification has passed for the backup of a former project of the same name, and so says nothing about the present one. */
export function hasVerifiedFormerProject(
  task: BackupTask,
  { tasks, queue }: BackupRecords,
  cluster: Cluster,
): boolean {
  const { last } = taskStateOf(queue, task.key)
  if (!last?.isOk) return false
  return tasks.some((each) => {
    const { lastOk } = taskStateOf(queue, each.key)
    const record = cluster.projects.find(({ name }) => name === each.record)
    if (!task.covers?.includes(each.key) || lastOk === null || record === undefined) return false
    return predatesVersions(last, record) && formerProjectDoubt(lastOk, each, cluster) !== null
  })
}

function predatesVersions({ endedMs }: TaskResult, { versions: [first] }: Project): boolean {
  return first !== undefined && endedMs < Date.parse(first.at)
}

/** Returns why the last backup of a task cannot be read, once that is certain or has lasted; otherwise null. */
export function lastingLossOf(task: BackupTask, records: BackupRecords): string | null {
  const check = failedCheckOf(task, records)
  const { failures } = taskStateOf(records.checks, task.key)
  if (check?.facts?.isTakenOver) return null
  return check && (check.facts?.isLasting || failures > FAILURES_TOLERATED) ? check.text : null
}

/** Tells whether the last backup or check of a task has found that another cluster owns the repository. */
export function isTakenOver(task: BackupTask, records: BackupRecords): boolean {
  const results = [taskStateOf(records.queue, task.key).last, failedCheckOf(task, records)]
  return results.some((each) => each?.facts?.isTakenOver !== undefined)
}

/** Returns a backup verification's last failure; null if there is none, or if verifications are off and the backups or settings have changed since. */
export function failedVerificationOf(task: BackupTask, queue: QueueState): TaskResult | null {
  const { last } = taskStateOf(queue, task.key)
  if (last === null || last.isOk) return null
  return task.schedule === null && (hasNewInput(task, last) || predatesSettings(last, task)) ? null : last
}

/** Adds to a verification's outcome when the backup target's settings were last changed, so that a later change can be recognised. */
export function noteTargetSettings(outcome: TaskOutcome, { target }: BackupTask): TaskOutcome {
  return { ...outcome, facts: { ...outcome.facts, targetSince: `${target.sinceMs}` } }
}

/** Tells whether a user has changed the backup target's settings since a verification. A result without `targetSince` is judged by its start time. */
export function predatesSettings({ facts, startedMs }: TaskResult, { target }: BackupTask): boolean {
  return facts?.targetSince === undefined
    ? startedMs < target.sinceMs
    : facts.targetSince !== `${target.sinceMs}`
}

/** Returns the failed check of a task's last backup, or null. A check of an earlier backup, or one that was interrupted once, does not count. */
function failedCheckOf({ key }: BackupTask, { queue, checks }: BackupRecords): TaskResult | null {
  const { last, failures } = taskStateOf(checks, key)
  if (last === null || last.isOk) return null
  const saved = last.facts?.saved
  return (saved === undefined ? failures > 1 : saved === `${taskStateOf(queue, key).lastOk?.startedMs}`)
    ? last
    : null
}

function verifiedBy(task: BackupTask, queue: QueueState): BackupStanding | null {
  const { last } = taskStateOf(queue, task.key)
  const failure = failedVerificationOf(task, queue)
  if (failure !== null && !hasNewInput(task, failure))
    return { state: 'not-verified', reason: `the verification has failed: ${failure.text}` }
  if (last?.isOk && !hasNewInput(task, last)) {
    const reason = last.facts?.unhealthy
    return reason === undefined
      ? { state: 'verified', reason: null }
      : {
          state: 'partly-verified',
          reason: `its data restore, but it does not get healthy in isolation: ${reason}`,
        }
  }
  if (task.schedule === null) return null
  const change = last?.isOk !== true ? '' : 'its mounts, dumps or database images have changed, and '
  const now = queue.running?.tasks.includes(task.key)
    ? 'is under way'
    : `is due${task.obstacle ? `, but ${task.obstacle}` : ''}`
  return { state: 'not-verified', reason: `${change}the verification ${now}` }
}
