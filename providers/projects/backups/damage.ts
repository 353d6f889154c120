import { ResticError } from '../../restic/errors.ts'
import { NEW_QUEUE, withResults } from '../../schedules/queue.ts'
import { backupQueueOf } from '../model/backups/policy.ts'
import type { BackupHost } from './backup-host.ts'

/**
 * Counts damage that a reader has met as a failed verification of that target, which is repeated like any other. Does nothing for other
 * errors, or if verifications are off. It never rejects, because the reader has its own error to report.
 * @param name of the policy
 * @param address of the target; a path may have the name of its host in front
 */
export async function noteDamage(
  { store, node, wall, log }: Pick<BackupHost, 'store' | 'node' | 'wall' | 'log'>,
  { name, address }: { readonly name: string; readonly address: string },
  error: unknown,
  signal: AbortSignal,
): Promise<void> {
  if (!(error instanceof ResticError) || error.code !== 'RESTIC_DAMAGED') return
  const target = store.backups.values
    .get(name)
    ?.targets.find((each) => each.address === address || address.endsWith(`:${each.address}`))
  if (target === undefined || target.verifyEveryMs === null) return
  const failure = { isOk: false, text: error.message, node, startedMs: wall(), endedMs: wall() }
  await store.queues
    .at(backupQueueOf(name))
    .update(
      ({ value }) => {
        const state = value ?? NEW_QUEUE
        const disproved = Object.entries(state.tasks).flatMap(([key, { last }]) =>
          key.startsWith(`verify/${target.id}/`) && last?.isOk ? key : [],
        )
        return disproved.length === 0 ? undefined : withResults(state, disproved, () => failure)
      },
      { signal },
    )
    .catch((err) => log.warn({ err, project: name }, 'the damage in a repository cannot be recorded'))
}
