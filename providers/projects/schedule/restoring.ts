/* The steps of a move that restores a backup, up to `starting`, which `moving.ts` ends. `restore-command.ts` begins such a move. */

import { withSharingNoted } from '../data/account/sharing.ts'
import { splitKey } from '../data/places.ts'
import { isPooled } from '../pooled.ts'
import type { Assignment, ChangeOutcome, Home, Move, Project, RestoredBackup } from '../project.ts'
import { without } from '../record.ts'
import type { MoveReport } from '../report.ts'
import { type Cluster, hasDone, isLost, type SchedulerView, statusOf, troubleOf } from './cluster.ts'
import { whoIsAbsent, withHostReplaced } from './moving.ts'
import { withCopy } from './placing.ts'
import { isOverdue } from './rollout.ts'
import { switched, withoutStandby } from './standby/switching.ts'
import { endMove } from './way-back.ts'

/** Takes a restore one step further, if the reports allow that. */
export function advanceRestore(project: Project, cluster: SchedulerView): Project {
  const { move } = project
  if (move?.backup === undefined || move.step === 'starting') return project
  const { from, to, step, backup } = move
  const report = cluster.moveOf(project.name)?.id === move.id ? cluster.moveOf(project.name) : null
  if (step === 'copying' && report?.state === 'equal')
    return switchedToBackup(withSharingNoted(project, from, cluster.projects), move, backup, report, cluster)
  const needsSource = backup.hasData && !(backup.isSourceWrittenOff && isLost(cluster, from))
  const needed = needsSource ? [from, to] : [to]
  const source =
    needsSource && step === 'stopping' ? project.assignments.find(({ node }) => node === from) : undefined
  const trouble = source && troubleOf(project, source, cluster)
  // A takeover waits for the end of the move, so the move must not wait for a lost holder.
  const lost = isPooled(project) ? needed.find((node) => isLost(cluster, node)) : undefined
  const failure =
    (lost === undefined ? whoIsAbsent(move, needed, cluster) : `${lost} is away`) ??
    (report?.state === 'failed' ? report.text : null) ??
    (trouble ? `${from}: ${trouble.text}` : null) ??
    (source && isOverdue(project, source, cluster) ? `${from} does not answer` : null)
  if (failure !== null) return withRestoreEnded(project, 'failed', failure, cluster)
  const next = (nextStep: Move['step']): Project => ({
    ...project,
    move: { ...move, step: nextStep, sinceMs: cluster.nowMs },
  })
  if (step === 'stopping')
    return source === undefined || (source.version === null && hasDone(project, source, cluster))
      ? next('copying')
      : project
  const isReady =
    step === 'preparing' &&
    report?.state === 'checked' &&
    needed.every((node) => statusOf(cluster, node) === 'up')
  return isReady ? next('stopping') : project
}

/** Ends a restore before its switch, and takes back the version and the pool that it has added. */
export function withRestoreEnded(
  project: Project,
  result: ChangeOutcome['result'],
  reason: string,
  { nowMs }: Pick<Cluster, 'nowMs'>,
): Project {
  const { move, current } = project
  if (move?.backup === undefined) return project
  const text = `the restore ${result === 'failed' ? 'failed' : 'was given up'}: ${reason}; no data have changed`
  const others = project.versions.filter(
    ({ number }) => number !== move.backup?.version || number === current,
  )
  const versions = others.length > 0 ? { versions: others } : { failed: [move.backup.version] }
  const next = endMove({ ...project, ...versions }, move, result, text, nowMs)
  return move.kind !== undefined && !isPooled(next) ? withoutStandby(next) : next
}

/** Returns the record in which the data and the version of the backup are current. */
function switchedToBackup(
  project: Project,
  move: Move,
  backup: RestoredBackup,
  report: MoveReport,
  cluster: Cluster,
): Project {
  const { id, from, to } = move
  const { standby, current } = project
  const restored: Project = {
    ...without(project, 'setbacks'),
    current: backup.version,
    move: { ...move, step: 'starting', sinceMs: cluster.nowMs },
    // A host that has failed for lack of an image can now get it from the target.
    assignments: project.assignments.map((each) => ({ ...each, generation: 0 })),
  }
  if (move.kind !== undefined && standby !== undefined) {
    const paths = Object.keys(report.places).flatMap((key) =>
      key.startsWith('path:') ? splitKey(key).rest : [],
    )
    const includes = [...new Set([...standby.includes, ...paths])]
    const versions = current !== null &&
      current !== backup.version && { versions: { replaced: current, restored: backup.version } }
    const offer = report.epoch ? { ...report, epoch: { ...report.epoch, ...versions } } : report
    const pooled = { ...restored, standby: { ...standby, includes } }
    return withCopy(switched(pooled, { ...move, kind: move.kind }, offer, cluster), to, cluster.nowMs)
  }
  const home: Home = {
    node: to,
    places: report.places,
    acceptedAt: new Date(cluster.nowMs).toISOString(),
    restoredBy: id,
  }
  const homes = backup.hasData ? [...project.homes.filter(({ node }) => node !== from), home] : []
  const isWrittenOff = backup.isSourceWrittenOff && isLost(cluster, from)
  const assignments = restored.assignments.flatMap((each): readonly Assignment[] => {
    if (each.node === from && isWrittenOff) return []
    // A project that had no data may have floated to another host meanwhile.
    const isHomeless = backup.hasData && !homes.some(({ node }) => node === each.node)
    return [each.node === from || isHomeless ? { ...each, role: 'leaving' } : each]
  })
  return withCopy(withHostReplaced({ ...restored, homes, assignments }, from, to), to, cluster.nowMs, {
    isChosen: true,
  })
}
