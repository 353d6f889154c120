/*
 * Undoes a move or a restore whose start has failed. The way back is a move of its own, called a return (`Move.undoes`).
 * - A move or a switchover returns by the same kind of move in the other direction, which takes all writes along.
 * - A restore in a pool returns by restoring the snapshot of the replaced data, which keeps the present as another snapshot.
 * - Any other restore returns by naming the former home again. Its host puts the replaced data back, and keeps the restored data.
 * Like any move, a return switches only after its source has reported the stop, and fails if one of its two hosts is lost.
 * `way-back.ts` decides whether a move may be undone, and begins the return of a `rollback --with-data`.
 */

import { modeOf } from '../mode.ts'
import { isPooled, withStandby } from '../pooled.ts'
import type { FailedStart, Move, Project } from '../project.ts'
import { copiesOf, newAssignment, withAssignment } from '../record.ts'
import { snapshotsIn } from '../snapshots.ts'
import { type Cluster, hasDone, isLost, type SchedulerView, statusOf, troubleOf } from './cluster.ts'
import { whyNot } from './eligibility.ts'
import { whoIsAbsent, whyStartFails, withHostReplaced } from './moving.ts'
import { withCopy, withLeaving } from './placing.ts'
import { isOverdue } from './rollout.ts'
import { poolReportOf } from './standby/choosing.ts'
import { withVersionBack } from './standby/switching.ts'
import { endMove, returnIdOf } from './way-back.ts'

/** Begins a return if the start of a move has failed. `groups/returning.ts` does that for groups that were restored together. */
export function beginReturn(project: Project, cluster: SchedulerView): Project {
  const { move } = project
  if (move?.before === undefined || move.step !== 'starting' || move.backup?.together) return project
  // The rollout of `rollback --with-data` goes back by itself.
  const reason = move.forVersion === undefined ? whyStartFails(project, move, cluster) : null
  if (reason === null) return project
  const text = `it does not run on ${move.to}: ${reason}`
  const hindrance = whyNoReturn(project, move, cluster)
  return hindrance === null
    ? withReturn(project, move, { of: move.id, text }, cluster)
    : endMove(project, move, 'failed', `${text}; it cannot go back, because ${hindrance}`, cluster.nowMs)
}

/** Returns why a move cannot be undone now; null if it can. */
export function whyNoReturn(project: Project, move: Move, cluster: Cluster): string | null {
  const { from, to } = move
  const lost = [from, to].find((node) => isLost(cluster, node))
  if (lost !== undefined) return `${lost} is away`
  if (move.kind === 'restore' && replacedSnapshotOf(project, move, cluster) === undefined)
    return `${from} has no snapshot of the replaced data`
  return from !== to && modeOf(project).isRelocatable
    ? whyNot(withHostReplaced(project, to, from), from, cluster)
    : null
}

/** Ends a move whose start has failed, and begins the move that undoes it. `whyNoReturn` must be null. */
export function withReturn(project: Project, move: Move, failed: FailedStart, cluster: Cluster): Project {
  const { nowMs } = cluster
  const { from: to, to: from, kind, before } = move
  const isRestore = kind === 'restore' || move.backup !== undefined
  const where = isRestore ? 'the data from before' : to
  const ended = endMove(project, move, 'failed', `${failed.text}; it goes back to ${where}`, nowMs)
  const back: Move = {
    ...{ id: returnIdOf(move.id, nowMs), from, to, step: 'preparing', sinceMs: nowMs },
    ...(kind && { kind }),
    undoes: { ...failed, ...(isRestore && { replaced: before }) },
  }
  if (kind === 'restore') {
    const snapshot = replacedSnapshotOf(project, move, cluster) as string
    return withTarget(ended, { ...back, snapshot }, nowMs)
  }
  if (isRestore) return { ...ended, move: { ...back, step: 'stopping' } }
  if (isPooled(ended) && before !== undefined) {
    const failedStart = { node: from, version: before.version, text: failed.text }
    return withTarget(withStandby(ended, { failedStart }), back, nowMs)
  }
  if (modeOf(ended).hasLocalData) return withTarget(ended, back, nowMs)
  return withCopyBack({ ...ended, move: { ...back, step: 'starting' } }, back, nowMs)
}

/** Gives a project without a pool the home and the version that a restore has replaced, once its copies have stopped. */
export function advanceReturn(project: Project, cluster: SchedulerView): Project {
  const { move } = project
  const replaced = move?.undoes?.replaced
  if (move === null || replaced === undefined || move.kind !== undefined || move.step === 'starting')
    return project
  const { from, to } = move
  const busy = project.assignments.filter(
    (each) => each.role !== 'spare' && !isLost(cluster, each.node) && isStopping(project, each.node),
  )
  const [trouble] = busy.flatMap((each) => {
    const text = isOverdue(project, each, cluster)
      ? 'it does not answer'
      : troubleOf(project, each, cluster)?.text
    return text === undefined ? [] : `${each.node}: ${text}`
  })
  const failure = whoIsAbsent(move, [from, to], cluster) ?? trouble
  if (failure !== undefined) return endMove(project, move, 'failed', failure, cluster.nowMs)
  const hasStopped = busy.every((each) => each.version === null && hasDone(project, each, cluster))
  if (!hasStopped || [from, to].some((node) => statusOf(cluster, node) !== 'up')) return project
  const restored = project.homes.filter(({ node }) => node === from)
  const former = replaced.home && {
    ...{ node: to, places: replaced.home.places },
    acceptedAt: new Date(cluster.nowMs).toISOString(),
    undoneRestore: String(move.undoes?.of),
  }
  const next: Project = {
    ...withVersionBack(project, replaced.version),
    homes: [...project.homes.filter((home) => !restored.includes(home)), ...(former ? [former] : [])],
    // The restore has given the project its first local data.
    ...(!former && { formerHomes: [...(project.formerHomes ?? []), ...restored] }),
    move: { ...move, step: 'starting', sinceMs: cluster.nowMs },
  }
  return from === to ? next : withCopyBack(next, move, cluster.nowMs)
}

/** Other copies have data of their own, and go on running unless all groups stop. */
function isStopping({ move }: Project, node: string): boolean {
  return move?.from === node || move?.undoes?.together !== undefined
}

function withTarget(project: Project, move: Move, nowMs: number): Project {
  if (move.from === move.to) return { ...project, move }
  const had = project.assignments.find(({ node }) => node === move.to) ?? newAssignment(move.to, nowMs)
  return withAssignment({ ...project, move }, { ...had, role: 'spare' })
}

function withCopyBack(project: Project, { from, to }: Move, nowMs: number): Project {
  const failed = copiesOf(project).find(({ node }) => node === from)
  return withCopy(withHostReplaced(failed ? withLeaving(project, failed) : project, from, to), to, nowMs)
}

/** A holder preserves the data that a restore replaces. If another host has restored, the former holder keeps them as unsent writes. */
function replacedSnapshotOf(project: Project, { from, to }: Move, cluster: Cluster): string | undefined {
  if (!isPooled(project)) return undefined
  const [former, restored] = [project.standby.epochs.at(-2), project.standby.epochs.at(-1)]
  if (from === to) return restored?.last ?? undefined
  const unsent = snapshotsIn(poolReportOf(project, from, cluster)?.unsent ?? [])
  return unsent.findLast(({ epoch }) => epoch === former?.number)?.name
}
