import { itemsText } from '../../model/data-keys.ts'
import { refused } from '../../model/errors.ts'
import { epochOf } from '../../model/pooled.ts'
import type { MoveProgress, MoveSteps } from '../transfer/steps.ts'
import { requirePoolUnused } from '../usage/users.ts'
import { offerEpoch, type PoolMoveAttempt, progressOf } from './attempt.ts'
import { type LaterItem, laterItemsOf, stageLaterItems } from './later-items.ts'

/** Returns the steps that restore a snapshot. They save the present data as a snapshot, and keep the volumes that the restored one lacks. */
export function restoreSnapshot(attempt: PoolMoveAttempt): MoveSteps {
  const { keeper, project, move, signal } = attempt
  const { pool } = keeper
  const wanted = (): string => {
    const found = pool.find(move.snapshot)
    if (found === undefined) throw refused(`${pool.host.node} no longer has the snapshot ${move.snapshot}`)
    return found.name
  }
  const stage = async (isFinal: boolean): Promise<readonly LaterItem[]> => {
    // A rollback or an undo runs the version that wrote the restored snapshot, so the volumes that later versions have added need not be copied in.
    if (move.forVersion !== undefined || move.undoes !== undefined) return []
    const later = await pool.alone(signal, () => laterItemsOf(pool, project, wanted(), signal))
    if (later.length > 0) await stageLaterItems(attempt, wanted(), later, isFinal)
    return later
  }
  const keepPresent = async (): Promise<string | null> => {
    if (!pool.live.includes(epochOf(project))) return null
    // A rollback saves the present data as a snapshot of the kind `deploy`, so that a later `rollback --with-data` finds them.
    return move.forVersion === undefined
      ? pool.preserve(project, 'replaced', project.current ?? 0, signal)
      : pool.preserve(project, 'deploy', move.forVersion, signal)
  }
  const offer = async (later: readonly LaterItem[]): Promise<MoveProgress> => {
    const restored = wanted()
    await pool.requireNoWriter(signal)
    const last = await keepPresent()
    const kept = later.length === 0 ? '' : ` with the present contents of ${itemsText(later)}`
    const replaced = last === null ? '' : `, and the replaced data are the snapshot ${last}`
    const base = later.length === 0 ? restored : await pool.present(project, 0, signal)
    const report = await offerEpoch(
      attempt,
      `it has the data of ${restored}${kept}${replaced}`,
      base,
      last ?? restored,
    )
    return report.epoch && base !== restored ? { ...report, epoch: { ...report.epoch, restored } } : report
  }
  return {
    async check() {
      await requirePoolUnused(pool.host, project, 'replace', signal)
      const snapshot = await pool.alone(signal, async () => {
        // The staging subvolume is deleted first, since an earlier move or restore may have left other data in it.
        if (pool.live.includes(0)) await pool.files.deleteLive(0, signal)
        return wanted()
      })
      // The volumes that the restored snapshot lacks are first copied while the project runs, to shorten the final copy during the downtime.
      await stage(false)
      return progressOf('checked', `has the snapshot ${snapshot}`)
    },
    async copy() {
      await pool.requireNoWriter(signal)
      const later = await stage(true)
      return pool.alone(signal, () => offer(later))
    },
  }
}
