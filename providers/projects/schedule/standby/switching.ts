import { withSharingNoted } from '../../data/account/sharing.ts'
import { modeOf } from '../../mode.ts'
import { dataHolderOf, epochOf, isPooled, type PooledProject, withStandby } from '../../pooled.ts'
import type { ChangeOutcome, Move, Project, Rollout } from '../../project.ts'
import { newAssignment, versionOf, withAssignment, without } from '../../record.ts'
import type { MoveReport } from '../../report.ts'
import { snapshotsIn } from '../../snapshots.ts'
import { type DataEpoch, POOL_MOVE_NAMES, type PoolMoveKind } from '../../standby.ts'
import { type Cluster, hasDone, isLost, nodeOf, type SchedulerView, statusOf, troubleOf } from '../cluster.ts'
import { verdictOnTarget, whyUnfitStandby } from '../fitness.ts'
import { whoIsAbsent, withHostReplaced } from '../moving.ts'
import { withCopy } from '../placing.ts'
import { abortRollout, isOverdue } from '../rollout.ts'
import { whyUnreadable } from '../unreadable.ts'
import { awaitsReturn, endMove, wayBackOf } from '../way-back.ts'
import { nextStandbyOf, poolReportOf, whyNotStandby } from './choosing.ts'

/* The moves of a project with a standby, up to the step `starting`, which `../moving.ts` ends. */

type PoolMove = Move & { readonly kind: PoolMoveKind }

const EPOCHS_KEPT = 10
const RETIRED_KEPT = 5
/** The pause before a cordoned holder tries a failed switchover again. */
const SWITCHOVER_RETRY_MS = 60_000

/** Begins a move from the holder. By default the holder is its target too. */
export function withPoolMove(
  project: Project,
  fields: Pick<PoolMove, 'kind'> & Partial<Move>,
  { nowMs }: Cluster,
): Project {
  const from = dataHolderOf(project)
  const id = `${fields.kind[0]}${Math.floor(nowMs).toString(36)}`
  const move: Move = { id, from, to: from, step: 'preparing', sinceMs: nowMs, ...fields }
  if (project.assignments.some(({ node }) => node === move.to)) return { ...project, move }
  return withAssignment({ ...project, move }, { ...newAssignment(move.to, nowMs), role: 'spare' })
}

/** Returns the standby if the holder is cordoned and should hand the project over to it; otherwise null. */
function successorOfCordoned(project: Project, cluster: Cluster): string | null {
  if (!isPooled(project) || project.wanted !== 'running' || project.current === null) return null
  const [holder, { node }] = [dataHolderOf(project), project.standby]
  if (node === null || nodeOf(cluster, holder)?.isCordoned !== true) return null
  const isFit =
    whyNotStandby(project, holder, node, cluster) === null &&
    whyUnfitStandby(project, node, cluster) === null &&
    poolReportOf(project, node, cluster)?.problem == null
  return isFit ? node : null
}

/** Begins the moves that no command begins: the conversions that a deploy has asked for, and the switchover from a cordoned holder. */
export function beginPoolMove(project: Project, cluster: SchedulerView): Project {
  const { standby, move, rollout, current } = project
  if (standby === undefined || move !== null || rollout !== null || current === null) return project
  if (!modeOf(project).hasLocalData) return withoutStandby(project)
  if (statusOf(cluster, dataHolderOf(project)) !== 'up') return project
  if (!isPooled(project)) return withPoolMove(project, { kind: 'adoption' }, cluster)
  if (!standby.isWanted) return withPoolMove(project, { kind: 'release' }, cluster)
  const to = successorOfCordoned(project, cluster)
  const last = project.outcomes.at(-1)
  if (to === null) return project
  // The stopwatch bounds the pause if the clock of a former scheduler was ahead.
  if (
    typeof last?.of === 'string' &&
    last.result !== 'done' &&
    cluster.nowMs - last.atMs < SWITCHOVER_RETRY_MS &&
    cluster.lasted(`cordoned ${last.of}`) < SWITCHOVER_RETRY_MS
  )
    return project
  return withPoolMove(
    project,
    { kind: 'switchover', to, ...wayBackOf(project, dataHolderOf(project), 'move', cluster) },
    cluster,
  )
}

/** Records that the holder has created the subvolume of the epoch, or that it has a later one than a restored record knows. */
export function recordEpoch(project: Project, cluster: Cluster): Project {
  const { standby } = project
  if (standby === undefined) return project
  const own = { ...project, standby }
  const { liveEpoch = 0, newestEpoch = 0 } = poolReportOf(own, dataHolderOf(own), cluster) ?? {}
  const epoch = standby.epochs.at(-1)
  if (liveEpoch > epochOf(own) && liveEpoch === newestEpoch)
    return withEpoch({ ...own, move: null }, { number: liveEpoch, base: null, last: null, isCreated: true })
  if (epoch?.number !== liveEpoch || epoch.isCreated) return project
  return withStandby(own, { epochs: standby.epochs.with(-1, { ...epoch, isCreated: true }) })
}

/** Takes a move of a pool one step further, if the reports allow that. */
export function advancePoolMove(project: Project, cluster: SchedulerView): Project {
  const { standby, rollout } = project
  if (project.move?.kind === undefined || project.move.step === 'starting' || standby === undefined)
    return project
  const move = project.move as PoolMove
  if (move.backup !== undefined) return project
  const report = cluster.moveOf(project.name)?.id === move.id ? cluster.moveOf(project.name) : null
  if (move.kind === 'takeover' && cluster.holderOf(project.name) === move.from)
    return withPoolMoveEnded(project, 'given-up', `${move.from} is back`, cluster)
  if (move.forVersion !== undefined && rollout?.to !== move.forVersion)
    return withPoolMoveEnded(project, 'failed', `version ${move.forVersion} will not start`, cluster)
  if (move.step === 'copying' && report?.state === 'equal')
    return switched(
      { ...withSharingNoted(project, move.from, cluster.projects), standby },
      move,
      report,
      cluster,
    )

  // A holder need not be healthy to prepare: a restore is often the remedy for its sickness.
  const isPreparing = move.step === 'preparing' && move.to !== move.from && !awaitsReturn(project)
  const awaitedNode = move.step === 'stopping' ? move.from : isPreparing ? move.to : null
  const verdict = verdictOnTarget(project, move, cluster)
  const awaited = project.assignments.find(({ node }) => node === awaitedNode)
  const trouble = awaited && troubleOf(project, awaited, cluster)
  const needed = move.step === 'copying' && isTakeover(move) ? [move.to] : [move.from, move.to]
  // A move does not wait for a lost host, because the project may be stopped, and its standby may have to take over.
  const lost =
    move.from === move.to && !isPooled(project) ? undefined : needed.find((node) => isLost(cluster, node))
  const failure =
    (lost === undefined ? whoIsAbsent(move, needed, cluster) : `${lost} is away`) ??
    whyUnreadable(project, project.current, cluster) ??
    verdict.failure ??
    (report?.state === 'failed' ? report.text : null) ??
    (trouble ? `${trouble.node}: ${trouble.text}` : null) ??
    (awaited && isOverdue(project, awaited, cluster) ? `${awaited.node} does not answer` : null)
  if (failure !== null) return withPoolMoveEnded(project, 'failed', failure, cluster)

  const to = (step: Move['step']): Project => ({
    ...project,
    move: { ...move, step, sinceMs: cluster.nowMs },
  })
  if (move.step === 'copying' || (awaited !== undefined && !hasDone(project, awaited, cluster)))
    return project
  if (move.step === 'stopping') return awaited?.version === null ? to('copying') : project
  const isPrepared =
    rollout === null ||
    move.undoes !== undefined ||
    cluster.reportsOf(project.name).get(move.to)?.prepared?.includes(rollout.to)
  return report?.state === 'checked' && isPrepared && verdict.isFit && statusOf(cluster, move.from) === 'up'
    ? to('stopping')
    : project
}

/** Ends a move of a pool before it has changed the epoch, and takes back the request that has led to it. */
export function withPoolMoveEnded(
  project: Project,
  result: ChangeOutcome['result'],
  reason: string,
  { nowMs }: Cluster,
): Project {
  const { move, rollout } = project
  if (move?.kind === undefined) return project
  const text = `${POOL_MOVE_NAMES[move.kind]} ${result === 'failed' ? 'failed' : 'was given up'}: ${reason}`
  const next = endMove(project, move, result, `${text}; the data on ${move.from} are unchanged`, nowMs)
  if (!isPooled(next)) return withoutStandby(next)
  if (move.kind === 'release') return withStandby(without(next, 'release'), { isWanted: true })
  if (move.kind === 'takeover' && result === 'failed') return withStandby(next, { state: 'declined' })
  return rollout !== null && rollout.to === move.forVersion ? abortRollout(next, rollout, text, nowMs) : next
}

/** Takes the standby out of a record, and tells the hosts to delete their pools. */
export function withoutStandby(project: Project): Project {
  const { standby, retiredPools = [] } = project
  if (standby === undefined) return project
  const retired = { pool: standby.pool, epoch: epochOf(project) }
  return { ...without(project, 'standby'), retiredPools: [...retiredPools, retired].slice(-RETIRED_KEPT) }
}

function isTakeover({ kind }: PoolMove): boolean {
  return kind === 'takeover' || kind === 'forced-takeover'
}

function withEpoch(project: PooledProject, epoch: DataEpoch): PooledProject {
  return withStandby(project, { epochs: [...project.standby.epochs, epoch].slice(-EPOCHS_KEPT) })
}

/** A copy from before the restore of a backup continues with the version that it had, since that of the backup may be too old for it. */
function versionOfCopy(project: PooledProject, snapshot: string): Pick<Project, 'current' | 'failed'> | null {
  const { standby, current, rollout, failed = [] } = project
  const epoch = snapshotsIn([snapshot])[0]?.epoch || epochOf(project)
  const missed = standby.epochs.flatMap(({ number, versions }) => (number > epoch && versions) || [])
  const version = versionOf(project, missed[0]?.replaced ?? null)
  if (version === undefined || rollout !== null || missed.at(-1)?.restored !== current) return null
  const all = new Set([...failed, ...missed.map(({ restored }) => restored)])
  return { current: version.number, failed: [...all].filter((number) => number !== version.number) }
}

/** Makes the version that a restore has replaced the current one again. The version of the restore counts as failed. */
export function withVersionBack(project: Project, version: number): Project {
  const { current, failed = [] } = project
  if (current === null || current === version) return project
  return { ...project, current: version, failed: [...failed, current] }
}

/** The current version fits only the replaced data, so a rollback always goes back to them, whether that version was healthy or not. */
function wayBackOfRollback(
  { wasStopped }: Rollout,
  { epoch }: MoveReport,
  cluster: Cluster,
): Pick<Rollout, 'replacedData' | 'resumes'> {
  if (!cluster.undoesFailedStarts || !epoch?.last || epoch.last === epoch.base) return {}
  return { replacedData: epoch.last, ...(!wasStopped && { resumes: true }) }
}

/** Returns the record in which the target is the holder of a new epoch, and the old holder is the standby. */
export function switched(
  project: PooledProject,
  move: PoolMove,
  report: MoveReport,
  cluster: Cluster,
): Project {
  const { from, to } = move
  const { rollout, standby } = project
  const replaced = move.undoes?.replaced
  const starting: PooledProject = {
    ...project,
    ...(replaced && withVersionBack(project, replaced.version)),
    standby: move.undoes || from === to ? standby : without(standby, 'failedStart'),
    ...(isTakeover(move) && versionOfCopy(project, report.epoch?.base ?? '')),
    homes: [{ node: to, places: report.places, ...(move.kind === 'release' && { movedBy: move.id }) }],
    move: { ...move, step: 'starting', sinceMs: cluster.nowMs },
    rollout: rollout && {
      ...rollout,
      // The snapshot may have data that the new version has written, so the new holder must not run the old version on them.
      ...(rollout.updated?.includes(from) && { updated: [to] }),
      // Neither may the current version run on the restored data of an earlier version.
      ...(move.forVersion !== undefined && { wasStopped: true }),
      ...(move.forVersion !== undefined && wayBackOfRollback(rollout, report, cluster)),
    },
  }
  if (move.kind === 'release')
    return withoutStandby(project.release ? { ...starting, wanted: 'stopped' } : starting)
  if (report.epoch === undefined)
    return withPoolMoveEnded(project, 'failed', `${to} has named no snapshot`, cluster)
  const reported = [...cluster.poolsOf(project.name).keys()].map(
    (node) => poolReportOf(project, node, cluster)?.newestEpoch ?? 0,
  )
  const number = Math.max(report.epoch.number, epochOf(project) + 1, ...reported.map((epoch) => epoch + 1))
  const { current } = project
  const versions = replaced &&
    current !== null &&
    current !== replaced.version && { versions: { replaced: current, restored: replaced.version } }
  const next = withEpoch(starting, { ...report.epoch, ...versions, number, isCreated: false })
  if (from === to) return next
  const swapped = withStandby(next, {
    node: standby.node !== to && standby.isChosen ? standby.node : from,
    state: standby.state === 'declined' ? 'armed' : standby.state,
  })
  // The old holder has stopped, is fenced, or was written off by a user, so the new holder does not wait for its answer.
  const demoted = withAssignment(swapped, { ...newAssignment(from, cluster.nowMs), role: 'spare' })
  return withCopy(withHostReplaced(demoted, from, to), to, cluster.nowMs)
}

/** Tells whether a project is on its way from a host to its standby. It needs that host until it runs on the standby. */
export function isSwitchingFrom(project: Project, node: string, cluster: Cluster): boolean {
  const { move } = project
  if (statusOf(cluster, node) !== 'up') return false
  if (move?.kind === 'switchover')
    return move.from === node || (move.undoes !== undefined && move.to === node)
  if (dataHolderOf(project) !== node) return false
  const seeksStandby = whyCordonedStays(project, cluster) !== null && nextStandbyOf(project, cluster) !== null
  return seeksStandby || successorOfCordoned(project, cluster) !== null
}

/** Returns why a cordoned holder still has a project: the standby is unfit, or the last switchover has failed. Null for other reasons. */
export function whyCordonedStays(project: Project, cluster: Cluster): string | null {
  if (!isPooled(project) || nodeOf(cluster, dataHolderOf(project))?.isCordoned !== true) return null
  if (successorOfCordoned(project, cluster) === null)
    return whyUnfitStandby(project, project.standby.node, cluster)
  const last = project.outcomes.at(-1)
  return last?.kind === 'switchover' && last.result === 'failed' ? last.text : null
}
