import { noteSharing } from '../../../data/usage/sharing.ts'
import type { RestoredBackup } from '../../../model/backups/restored.ts'
import { supersededOn } from '../../../model/generation.ts'
import { includesOf } from '../../../model/pool-contents.ts'
import { isPooled, retireStandby } from '../../../model/pooled.ts'
import type { Assignment, Home, Move, Project } from '../../../model/project.ts'
import { noteCopyReplaced, replaceHost, versionOf, without } from '../../../model/record.ts'
import type { MoveReport } from '../../../model/report.ts'
import { abortedRestoreText } from '../../../model/wording.ts'
import { type Cluster, isLost } from '../../cluster.ts'
import { placeCopy } from '../../placing.ts'
import { endMove } from '../../way-back.ts'
import type { Abort, Operation, Rules } from '../rules.ts'
import { areUp, assignmentOn } from '../steps.ts'
import { BACK_TO_SNAPSHOT } from './in-pool.ts'
import { switchPool } from './pool-switch.ts'

/** The scheduler's rules for restoring a backup (begun in `backups/restore/command.ts`). `Move.kind` is set for a restore into a btrfs pool. */
export const BACKUP_RESTORE: Rules = {
  hosts: neededHosts,
  // A restore in a project with a standby fails as soon as a needed host is lost, because waiting would block the standby's takeover.
  isPatient: ({ project }) => !isPooled(project),
  awaited(operation) {
    const { step, from } = operation.move
    return step === 'stopping' && needsSource(operation) && assignmentOn(operation.project, from)
      ? [from]
      : []
  },
  mayStop: (operation) => areUp(neededHosts(operation), operation.cluster),
  switch: {
    after: 'copying',
    apply: ({ project, move, cluster }, report) =>
      switchedToBackup(noteSharing(project, move.from, cluster.projects), move, report, cluster),
  },
  aborted: withRestoreAborted,
  undo: {
    restoresData: true,
    obstacle: (failed) => (failed.move.kind === undefined ? null : BACK_TO_SNAPSHOT.obstacle(failed)),
    // For data outside a btrfs pool, the rules for undoing a failed restore are in `home-restore.ts`.
    begin: (ended, back, failed) =>
      back.kind === undefined
        ? { ...ended, move: { ...back, step: 'stopping' } }
        : BACK_TO_SNAPSHOT.begin(ended, back, failed),
  },
}

function backupOf({ backup }: Move): RestoredBackup {
  return backup as RestoredBackup
}

/** Tells whether a restore must first stop the project on its current host: yes if there are data, unless the user has given up that lost host. */
function needsSource({ move, cluster }: Operation): boolean {
  const { hasData, isSourceWrittenOff } = backupOf(move)
  return hasData && !(isSourceWrittenOff && isLost(cluster, move.from))
}

function neededHosts(operation: Operation): readonly string[] {
  const { from, to } = operation.move
  return needsSource(operation) ? [from, to] : [to]
}

/** Aborts a backup's restore before the restored data are in use, and takes back the project version and the btrfs pool that it has added. */
function withRestoreAborted(project: Project, move: Move, { result, reason }: Abort, nowMs: number): Project {
  const { version } = backupOf(move)
  const text = `${abortedRestoreText({ result, reason })}; no data have changed`
  const others = project.versions.filter(({ number }) => number !== version || number === project.current)
  const versions = others.length > 0 ? { versions: others } : { failed: [version] }
  const next = endMove({ ...project, ...versions }, move, result, text, nowMs, { reason })
  return move.kind !== undefined && !isPooled(next) ? retireStandby(next) : next
}

/** Returns the project's record switched over to the restored backup's data and version. */
function switchedToBackup(project: Project, move: Move, report: MoveReport, cluster: Cluster): Project {
  const { id, from, to } = move
  const backup = backupOf(move)
  const { standby, current } = project
  const address = versionOf(project, backup.version)?.boundAddress
  const restored: Project = {
    ...without(project, 'setbacks'),
    current: backup.version,
    ...(address !== undefined && { placement: { ...project.placement, address } }),
    move: { ...move, step: 'starting', sinceMs: cluster.nowMs },
    // Make every host retry its assignment: a host that failed for lack of an image can now get it from the host that restored the backup.
    assignments: project.assignments.map((each) => ({ ...each, generation: 0 })),
  }
  if (move.kind !== undefined && standby !== undefined) {
    const includes = [...new Set([...standby.includes, ...includesOf(project, Object.keys(report.places))])]
    const versions = current !== null &&
      current !== backup.version && { versions: { replaced: current, restored: backup.version } }
    const origin = backup.generation && !backup.hasExclusions ? { restoredFrom: backup.generation } : {}
    const offer = report.epoch ? { ...report, epoch: { ...report.epoch, ...versions, ...origin } } : report
    // The home of a pool has no `acceptedAt`, by which other hosts would see that a removed project's data outside pools are replaced.
    const at = new Date(cluster.nowMs).toISOString()
    // An absent host could not say whether it has such data.
    const absent = cluster.nodes.flatMap(({ name, status }) =>
      current === null && status !== 'up' ? name : [],
    )
    const replaced = [...(backup.replaces?.nodes ?? []), ...absent]
    const noted = replaced.reduce((next, node) => noteCopyReplaced(next, node, to, at), restored)
    const pooled = { ...noted, standby: { ...standby, includes } }
    return placeCopy(switchPool(pooled, move, offer, cluster), to, cluster.nowMs)
  }
  const home: Home = {
    node: to,
    places: report.places,
    acceptedAt: new Date(cluster.nowMs).toISOString(),
    restoredBy: id,
    ...supersededOn(project, from),
  }
  const homes = backup.hasData ? [...project.homes.filter(({ node }) => node !== from), home] : []
  const isWrittenOff = backup.isSourceWrittenOff && isLost(cluster, from)
  const assignments = restored.assignments.flatMap((each): readonly Assignment[] => {
    if (each.node === from && isWrittenOff) return []
    // A project without data may have been rescheduled during the restore. A host that lacks the restored data must now stop its replica.
    const isHomeless = backup.hasData && !homes.some(({ node }) => node === each.node)
    return [each.node === from || isHomeless ? { ...each, role: 'leaving' } : each]
  })
  const next = noteCopyReplaced({ ...restored, homes, assignments }, backup.origin ?? from, to)
  return placeCopy(replaceHost(next, from, to), to, cluster.nowMs, { isChosen: true })
}
