/*
 * The scheduler's part in the restore of a split project. Each group has a move of its own, even one without data. They leave each
 * step together, so all groups stop before any switches, and one transaction gives all their data and their version.
 */

import { isRestoredTogether } from '../model/groups.ts'
import type { Move, Project } from '../project.ts'
import { versionOf } from '../record.ts'
import { assign } from '../schedule/assigning.ts'
import { type Cluster, hasDone, isLost, type SchedulerView } from '../schedule/cluster.ts'
import { removed } from '../schedule/commands.ts'
import { abortOperation, advanceOperation } from '../schedule/operations/advance.ts'
import { whoDoesNotStop } from '../schedule/operations/steps.ts'
import { withCopyNumbers } from './copy-numbers.ts'
import type { ViewOfGroup } from './rollout.ts'

/** Takes a restore one step further in all groups. Returns `groups` itself if there is nothing to do. */
export function advanceRestoreOfGroups(groups: readonly Project[], viewOf: ViewOfGroup): readonly Project[] {
  const restoring = groups.filter(isRestoredTogether)
  const move = restoring[0]?.move
  if (!move) return withUndoneRestoreShared(groups, viewOf)
  const tried = new Map(restoring.map((each) => [each, advanceGroup(each, viewOf(each))]))
  const inAll = (change: (record: Project, next: Project) => Project): readonly Project[] =>
    groups.map((each) => {
      const next = tried.get(each)
      return next ? assign(change(each, next), viewOf(each)) : each
    })
  const cancelled = move.backup?.together?.find((name) => !restoring.some((each) => each.name === name))
  if (cancelled !== undefined)
    return inAll((each) =>
      abortOperation(each, { result: 'given-up', reason: `it has ended in "${cancelled}"` }, viewOf(each)),
    )
  const failure = tried
    .values()
    .find((next) => next.move === null)
    ?.outcomes.at(-1)
  // The group that has failed may be a new one, whose record is about to go, so all groups keep its reason.
  if (failure !== undefined)
    return inAll((each) => {
      const ended = abortOperation(each, { result: 'failed', reason: '' }, viewOf(each))
      return { ...ended, outcomes: ended.outcomes.with(-1, { ...failure, of: each.move?.id ?? '' }) }
    })
  if (tried.values().some((next) => next.move?.step === move.step)) return groups
  return inAll((each, next) => (move.step === 'copying' ? switchedGroup(each, next, viewOf(each)) : next))
}

/** As `advanceOperation`, but waits until all copies have stopped. */
function advanceGroup(record: Project, cluster: SchedulerView): Project {
  const next = advanceOperation(record, cluster)
  if (record.move?.step !== 'stopping' || next.move === null) return next
  const busy = record.assignments.filter(
    (each) => each.role !== 'spare' && !isLost(cluster, each.node) && !hasDone(record, each, cluster),
  )
  const reason = whoDoesNotStop(record, busy, cluster)
  if (reason !== null) return abortOperation(record, { result: 'failed', reason }, cluster)
  return busy.length === 0 ? next : record
}

/** Removes a group that the backup lacks, and gives restored data the host name under which they were written. */
function switchedGroup(record: Project, next: Project, cluster: Cluster): Project {
  if (versionOf(next, next.current)?.shape.services.length === 0)
    return removed({ ...record, move: null }, { withData: false }, cluster)
  const { to, backup } = next.move as Move
  return withCopyNumbers(backup?.copyNumber ? { ...next, copyNumbers: { [to]: backup.copyNumber } } : next)
}

/** When a takeover has returned one group to the version from before a restore, the others return to it too. */
function withUndoneRestoreShared(groups: readonly Project[], viewOf: ViewOfGroup): readonly Project[] {
  const ahead = groups.find(({ standby, current }) =>
    standby?.epochs.some(({ versions }) => versions?.replaced === current),
  )
  if (ahead === undefined) return groups
  const { current, failed = [] } = ahead
  const isBehind = (each: Project): boolean =>
    each !== ahead &&
    each.rollout === null &&
    each.current !== current &&
    failed.includes(each.current ?? 0) &&
    versionOf(each, current) !== undefined
  if (!groups.some(isBehind)) return groups
  return groups.map((each) => (isBehind(each) ? assign({ ...each, current, failed }, viewOf(each)) : each))
}
