import { randomBytes } from 'node:crypto'
import { ResticError } from '../../restic/errors.ts'
import { NEW_QUEUE, type QueueState, taskStateOf, withResults } from '../../schedules/queue.ts'
import { type BackupTarget, backupQueueOf } from '../model/backups/policy.ts'
import type { BackupHost } from './backup-host.ts'
import type { BackupTask } from './tasks.ts'

/** Returns the id of the last report of damage in a backup target's restic repository; undefined if there has been none. */
export function damageOf({ facts }: QueueState, { id }: Pick<BackupTarget, 'id'>): string | undefined {
  return facts?.[`damage/${id}`]
}

/** Tells whether a task's next backup must repair the repository, because damage was reported after its last repair. */
export function needsRepair(queue: QueueState, { key, target }: Pick<BackupTask, 'key' | 'target'>): boolean {
  const damage = damageOf(queue, target)
  return damage !== undefined && taskStateOf(queue, key).lastOk?.facts?.repaired !== damage
}

/**
 * Records that damage was found while reading a restic repository, so that the next backup repairs it. No backup is started at once, because the caller may
 * be restoring a project whose live data are broken. The damage also counts as a failed verification, which is retried as usual. Other errors are ignored.
 * It never rejects, because the caller has its own error to report.
 * @param name of the backup policy
 * @param address of the backup target; a path may have the name of its host in front
 */
export async function noteDamage(
  { store, node, wall, log }: Pick<BackupHost, 'store' | 'node' | 'wall' | 'log'>,
  { name, address }: { readonly name: string; readonly address: string },
  error: unknown,
  signal: AbortSignal,
): Promise<void> {
  if (!(error instanceof ResticError) || !['RESTIC_DAMAGED', 'RESTIC_INCOMPLETE'].includes(error.code)) return
  const target = store.backups.values
    .get(name)
    ?.targets.find((each) => each.address === address || address.endsWith(`:${each.address}`))
  if (target === undefined) return
  // Missing data may merely have been pruned while they were read. They count nevertheless, since only a new verification can tell.
  const isDisproved = target.verifyEveryMs !== null
  const failure = { isOk: false, text: error.message, node, startedMs: wall(), endedMs: wall() }
  await store.queues
    .at(backupQueueOf(name))
    .update(
      ({ value }) => {
        const state = value ?? NEW_QUEUE
        const disproved = Object.entries(state.tasks).flatMap(([key, { last }]) =>
          isDisproved &&
          key.startsWith(`verify/${target.id}/`) &&
          last?.isOk &&
          !state.running?.tasks.includes(key)
            ? key
            : [],
        )
        const facts = { ...state.facts, [`damage/${target.id}`]: randomBytes(4).toString('hex') }
        // Keep the verification task's last `input`, so that the repository's repair, which changes the input, makes the verification due at once.
        return withResults({ ...state, facts }, disproved, (key) => ({
          ...failure,
          input: taskStateOf(state, key).last?.input,
        }))
      },
      { signal },
    )
    .catch((err) => log.warn({ err, project: name }, 'the damage in a repository cannot be recorded'))
}
