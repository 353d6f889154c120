import { misdatedAt, snapshotAt, snapshotsIn } from '../../../../../providers/projects/model/snapshots.ts'
import { withAddress } from '../../../../../providers/projects/model/wording.ts'
import { CliError } from '../../../../cli/errors.ts'
import type { AgentApi, User } from '../../../../cli/procedures/parties.ts'
import type { BackupList, BackupStatusAnswer } from '../../contract/backups.ts'
import type { PoolSnapshotList } from '../../contract/standby.ts'
import { call, pathOf, refusalOf } from '../calls.ts'
import { usageError } from '../errors.ts'

/** What the user wants to have restored, and where. Without `id` and `atMs` it is the newest backup. */
export interface RestoreSpec {
  /** Of a backup or a snapshot. */
  readonly id?: string | undefined
  /** The point in time to restore, in milliseconds since 1970. */
  readonly atMs?: number | undefined
  readonly on?: string | undefined
  readonly as?: string | undefined
  readonly ignoresLoadErrors?: boolean | undefined
  /** The target and the page of a recovery kit, as the request takes them. */
  readonly from?: object | undefined
  readonly kit?: string | undefined
}

/** The backup or btrfs snapshot that `restore` goes back to. Without an id, the agent takes the latest of that kind up to `--at`. */
export interface RestoreChoice {
  readonly kind: 'backup' | 'snapshot'
  readonly id?: string | undefined
}

/** How long `restore` waits for the listing of backups when a btrfs snapshot could be restored instead. */
const TARGETS_MS = 10_000

/** Decides whether `projects restore` uses a restic backup, or one of the btrfs snapshots of a project that has a standby. @throws CliError */
export async function chooseRestore(
  api: AgentApi,
  user: User,
  name: string,
  wish: RestoreSpec,
): Promise<RestoreChoice> {
  const { id, atMs, from, on, as, kit } = wish
  const needsBackup = (from ?? on ?? as ?? kit) !== undefined
  if (id !== undefined && snapshotsIn([id]).length > 0) {
    if (!needsBackup) return { kind: 'snapshot', id }
    throw usageError(
      `a snapshot is restored in place, so --on, --as and --from need a backup; \`constellation projects backups ${name}\` lists them`,
    )
  }
  const pools = id !== undefined || needsBackup ? null : await fetchSnapshots(api, name)
  if (pools === null) return { kind: 'backup', id }
  const { targets, tasks } = await call<BackupStatusAnswer>(api, pathOf(name, 'backups/policy'))
  if (targets.length === 0) return { kind: 'snapshot' }
  if (atMs === undefined) return { kind: 'backup' }
  const held = pools.snapshots.filter(({ places }) => places.some(({ node }) => node === pools.holder))
  const snapshots = snapshotsIn(held.map((each) => each.id))
  const snapshot = snapshotAt(snapshots, atMs)
  // If a wrong clock makes it unclear which snapshot matches `--at`, no snapshot id is sent, so that the agent explains the problem.
  const isCertain = misdatedAt(snapshots, atMs, Date.now()).length === 0
  if (snapshot === undefined) return { kind: 'backup' }
  const isGroup = tasks.some(({ group }) => group === name)
  const backup = (await backupsAtHand(api, user, name)).findLast(
    ({ at, group }) => (group === undefined ? !isGroup : group === name) && Date.parse(at) <= atMs,
  )
  return backup !== undefined && Date.parse(backup.at) > snapshot.atMs
    ? { kind: 'backup', id: backup.id }
    : { kind: 'snapshot', id: isCertain ? snapshot.name : undefined }
}

async function backupsAtHand(api: AgentApi, user: User, name: string): Promise<BackupList['backups']> {
  try {
    const list = await call<BackupList>(api, pathOf(name, 'backups'), { timeoutMs: TARGETS_MS })
    user.note(problemLines(list))
    return list.backups
  } catch (error) {
    if (!(error instanceof CliError)) throw error
    user.note('warning: the backup targets were not read in time, so only snapshots were considered')
    return []
  }
}

/** Returns the snapshots of a project; null if it does not exist or has no standby. */
export async function fetchSnapshots(api: AgentApi, name: string): Promise<PoolSnapshotList | null> {
  const response = await api.send(pathOf(name, 'snapshots'))
  if (response.status === 404 || response.status === 422) return null
  if (response.status !== 200) throw refusalOf(api, response)
  return api.parse(response.body) as PoolSnapshotList
}

export function problemLines({ problems }: BackupList): readonly string[] {
  return problems.map((problem) => `warning: some backups are not listed: ${withAddress(problem)}`)
}
