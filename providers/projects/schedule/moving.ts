import type { Assignment, Move, Project } from '../project.ts'
import { copiesOf } from '../record.ts'
import { awaitedBy } from './assigning.ts'
import { currentReport, hasDone, isLost, type SchedulerView, statusOf, troubleOf } from './cluster.ts'
import { verdictOnTarget } from './fitness.ts'
import { isOverdue } from './rollout.ts'
import { whyUnreadable } from './unreadable.ts'
import { awaitsReturn, endMove, returnedText } from './way-back.ts'

/** How long a move waits for an absent host. This covers an agent's restart or a quick reboot; after that the move fails. */
const ABSENCE_MS_MAX = 60_000
/** How long a holder that answers gossip may lack its lease, as while it starts its guard, before the standby takes over. */
export const LEASELESS_MS = 30_000

/** Takes a move one step further, if the reports allow that. */
export function advanceMove(project: Project, cluster: SchedulerView): Project {
  const { move } = project
  if (move === null) return project
  if (move.step === 'starting') return start(project, move, cluster)
  // `standby/switching.ts` takes the earlier steps of the move of a pool, and `restoring.ts` those of the restore of a backup.
  if (move.kind !== undefined || move.backup !== undefined || awaitsReturn(project)) return project
  const report = cluster.moveOf(project.name)?.id === move.id ? cluster.moveOf(project.name) : null
  const to = (step: Move['step']): Project => ({
    ...project,
    move: { ...move, step, sinceMs: cluster.nowMs },
  })
  if (move.step === 'copying' && report?.state === 'equal') {
    const homes = project.homes.map((home) =>
      home.node === move.from ? { node: move.to, places: report.places, movedBy: move.id } : home,
    )
    // A source that stayed a copy would be told to run for a moment, and the target would have to await another report of its stop.
    const assignments = project.assignments.map(
      (each): Assignment => (each.node === move.from ? { ...each, role: 'leaving' } : each),
    )
    return withHostReplaced({ ...to('starting'), homes, assignments }, move.from, move.to)
  }
  const source = project.assignments.find(({ node }) => node === move.from)
  const target = project.assignments.find(({ node }) => node === move.to)
  const awaited = move.step === 'preparing' ? target : move.step === 'stopping' ? source : undefined
  const trouble = awaited && troubleOf(project, awaited, cluster)
  const verdict = verdictOnTarget(project, move, cluster)
  const failure =
    whoIsAbsent(move, [move.from, move.to], cluster) ??
    verdict.failure ??
    whyUnreadable(project, project.current, cluster) ??
    (report?.state === 'failed' ? report.text : null) ??
    (trouble ? `${trouble.node}: ${trouble.text}` : null) ??
    (awaited && isOverdue(project, awaited, cluster) ? `${awaited.node} does not answer` : null)
  if (failure !== null)
    return endMove(
      project,
      move,
      'failed',
      `the move to ${move.to} failed: ${failure}; it stays on ${move.from} with its data`,
      cluster.nowMs,
    )
  if (awaited === undefined || !hasDone(project, awaited, cluster)) return project
  if (move.step === 'stopping') return awaited.version === null ? to('copying') : project
  return report?.state === 'checked' && verdict.isFit && statusOf(cluster, move.from) === 'up'
    ? to('stopping')
    : project
}

/** Gives `to` the place of `from` in `--on` and its copy's number, and forgets any former home on `to`, whose data are now stale. */
export function withHostReplaced(project: Project, from: string, to: string): Project {
  const { placement } = project
  const { on } = placement
  const number = project.copyNumbers?.[from]
  const next = {
    ...project,
    ...(number && { copyNumbers: { ...project.copyNumbers, [to]: number } }),
    formerHomes: (project.formerHomes ?? []).filter(({ node }) => node !== to),
  }
  if (on.kind !== 'nodes' || on.nodes.includes(to)) return next
  const nodes = on.nodes.includes(from)
    ? on.nodes.map((node) => (node === from ? to : node))
    : [...on.nodes, to]
  return { ...next, placement: { ...placement, on: { kind: 'nodes', nodes } } }
}

/** Ends a move once the copy runs on the target or has failed there. `returning.ts` has by then taken the failures that it can undo. */
function start(project: Project, move: Move, cluster: SchedulerView): Project {
  const copy = copiesOf(project).find(({ node }) => node === move.to)
  const shouldRun = project.wanted === 'running' && project.current !== null
  const report = cluster.moveOf(project.name)
  const kept = report?.id === move.id && !move.undoes ? `; ${report.text}` : ''
  const others = move.backup?.together && copiesOf(project).length > 1 ? ', and its other copies follow' : ''
  if (copy !== undefined && hasDone(project, copy, cluster) && (copy.version !== null || !shouldRun))
    return endMove(
      project,
      move,
      'done',
      move.undoes
        ? returnedText(project, move, shouldRun)
        : `it ${shouldRun ? 'runs' : 'is now'} on ${move.to}${others}${kept}`,
      cluster.nowMs,
    )
  const failure =
    copy === undefined
      ? 'another host has taken its place'
      : (whoIsAbsent(move, [move.to], cluster) ??
        (move.kind === undefined ? null : whyHolderFails(project, copy, cluster)) ??
        whyUnreadable(project, copy.version, cluster) ??
        troubleOf(project, copy, cluster)?.text ??
        (isOverdue(project, copy, cluster) ? 'it does not answer' : null) ??
        (currentReport(project, copy, cluster)?.state === 'ready'
          ? whoIsAbsent(move, [move.from, awaitedBy(project, move.to, cluster) ?? move.from], cluster)
          : null))
  if (failure === null) return project
  return endMove(project, move, 'failed', `it does not run on ${move.to}: ${failure}${kept}`, cluster.nowMs)
}

/** Returns why the target of a move, which is up, cannot start the project; null if it has started it or may still do so. */
export function whyStartFails(project: Project, move: Move, cluster: SchedulerView): string | null {
  const copy = copiesOf(project).find(({ node }) => node === move.to)
  if (copy?.version == null || statusOf(cluster, copy.node) !== 'up') return null
  if (hasDone(project, copy, cluster) || whyUnreadable(project, copy.version, cluster) !== null) return null
  return (
    (move.kind === undefined ? null : whyHolderFails(project, copy, cluster)) ??
    troubleOf(project, copy, cluster)?.text ??
    (isOverdue(project, copy, cluster) ? 'it does not answer' : null)
  )
}

/** A takeover and a disarming wait for the end of the move, so the move must not wait long for a new holder that cannot start. */
function whyHolderFails(project: Project, copy: Assignment, cluster: SchedulerView): string | null {
  if (isLost(cluster, copy.node)) return `${copy.node} is away`
  const lacksLease = copy.isGuarded && copy.version !== null && cluster.holderOf(project.name) === null
  return lacksLease && cluster.lasted(`leaseless ${copy.node}`) >= LEASELESS_MS
    ? 'it does not take the lease'
    : null
}

/** Names one of these hosts that has been away for too long, in a sentence; null if none has. */
export function whoIsAbsent(move: Move, nodes: readonly string[], cluster: SchedulerView): string | null {
  const absent = nodes.find(
    (node) =>
      statusOf(cluster, node) !== 'up' && cluster.lasted(`absent ${node} ${move.id}`) >= ABSENCE_MS_MAX,
  )
  return absent === undefined ? null : `${absent} is away`
}
