import { sizeText } from '../../../../runtime/text.ts'
import { lasting } from '../../../../runtime/words.ts'
import { refused } from '../../model/errors.ts'
import { lackText } from '../../model/lack-text.ts'
import type { PoolMoveKind } from '../../model/operation.ts'
import { epochOf, hasMissedRestore } from '../../model/pooled.ts'
import { TAKEOVER_AGE_MS_MAX } from '../../model/standby.ts'
import type { MoveProgress, MoveSteps } from '../transfer/steps.ts'
import { offerEpoch, type PoolMoveAttempt, progressOf } from './attempt.ts'
import { convertIntoPool, convertOutOfPool } from './conversion.ts'
import { restoreSnapshot } from './snapshot-restore.ts'

/** What the target host does in the steps `preparing` and `copying` of a switchover, takeover, restore, or conversion to or from a btrfs pool. */
export const POOL_STEPS: Readonly<Record<PoolMoveKind, (attempt: PoolMoveAttempt) => MoveSteps>> = {
  adoption: convertIntoPool,
  release: convertOutOfPool,
  ...{ switchover, takeover, restore: restoreSnapshot },
  'forced-takeover': takeover,
}

/** A switchover stops the project once a snapshot transfer is this short, since the final transfer takes about as long. */
const SHORT_ROUND_MS = 3_000
const ROUNDS_MAX = 5
const PROGRESS_MS = 1_000

/** Returns the steps of a switchover: pull snapshots until little is left to copy, and once more after the primary has stopped the project. */
export function switchover(attempt: PoolMoveAttempt): MoveSteps {
  const { keeper, project, tell, signal } = attempt
  const { receiver, pool } = keeper
  const catchUp = async (): Promise<MoveProgress> => {
    for (let round = 0, tookMs = Infinity; round < ROUNDS_MAX && tookMs > SHORT_ROUND_MS; round++) {
      const begunMs = pool.host.now().uptimeMs
      await receiver.pull(project, false, signal)
      while (await receiver.pullLabelled(project, signal));
      tookMs = pool.host.now().uptimeMs - begunMs
    }
    return progressOf('checked', `${pool.host.node} has a current copy`)
  }
  const tellBytes = (bytes = receiver.receivedBytes): void => {
    if (bytes !== null) tell(progressOf('copying', `copying while it runs: ${sizeText(bytes)} so far`, bytes))
  }
  return {
    check: () => {
      const timer = setInterval(() => tellBytes(), PROGRESS_MS)
      return catchUp().finally(() => clearInterval(timer))
    },
    copy: async () => offerEpoch(attempt, 'no write was lost', await receiver.pull(project, true, signal)),
  }
}

/** Returns the steps of a takeover from this host's snapshot. Unless forced, the snapshot must be recent or have all confirmed writes. */
export function takeover(attempt: PoolMoveAttempt): MoveSteps {
  const { keeper, project, move, signal } = attempt
  const { pool } = keeper
  const { node } = pool.host
  const offer = async (): Promise<MoveProgress> => {
    // After the cluster state was restored from a backup, this host may have been the real primary, and then continues with its own newer data.
    if (
      move.kind === 'forced-takeover' &&
      pool.newestEpoch > epochOf(project) &&
      pool.live.includes(pool.newestEpoch)
    ) {
      await pool.requireNoWriter(signal)
      return offerEpoch(
        attempt,
        'it goes on with its own newer data',
        await pool.present(project, pool.newestEpoch, signal),
      )
    }
    const copy = pool.bestCopy(project)
    if (copy === undefined) throw refused(`${node} has no copy`)
    const [ageMs, lacksMs] = [keeper.status?.ageMs ?? 0, keeper.status?.lacksMs]
    const [age, certainMs] = [lasting(ageMs), keeper.certainAgeMs]
    if (move.kind === 'takeover' && certainMs === null)
      throw refused(
        `${node} cannot tell how much its copy lacks, as after a power cut of both hosts or just after a restore; the copy is ${age} old`,
      )
    const isConfirmed = move.kind === 'takeover' && project.standby.writes === 'confirming'
    if (
      move.kind === 'takeover' &&
      !isConfirmed &&
      (certainMs ?? 0) - (move.quietMs ?? 0) > TAKEOVER_AGE_MS_MAX
    )
      throw refused(`the copy on ${node} is ${age} old`)
    const undone = hasMissedRestore(project, copy.name) ? '; it is from before the last restore of data' : ''
    return offerEpoch(
      attempt,
      `its copy of the data ${lackText({ ageMs, lacksMs }, move.from)}${isConfirmed ? '; that copy has every confirmed write' : ''}${undone}`,
      copy.name,
    )
  }
  return {
    check: async () => progressOf('checked', ''),
    copy() {
      keeper.fence()
      return pool.alone(signal, offer)
    },
  }
}
