import { reportLines, runFileRestore } from '../../../../cli/commands/snapshot.ts'
import type { CliIo } from '../../../../cli/io.ts'
import { localTime } from '../../../../cli/table.ts'
import { encodeChoices, type RestoreFlags } from '../../../../cli/transfer/snapshot-files.ts'
import type { RestoreReport } from '../../../../cluster/snapshot/plan.ts'
import type { BackupEntry } from '../../contract/backups.ts'
import { call } from '../calls.ts'
import { usageError } from '../errors.ts'
import { connectWithTarget } from './access.ts'
import type { BackupSourceOptions } from './options.ts'
import { CLUSTER_SUBJECT } from './subject.ts'

export interface ClusterRestoreOptions extends BackupSourceOptions, RestoreFlags {
  readonly backup?: string
}

/** The time limit of a cluster restore. It is long, because the agent answers only when it has downloaded the snapshot and all file sources. */
const RESTORE_MS = 6 * 3_600_000

/** Runs `snapshot restore`, which restores the cluster's state from a file or from a backup. */
export async function runClusterRestore(
  io: CliIo,
  file: string | undefined,
  options: ClusterRestoreOptions,
): Promise<void> {
  const ofBackup = options.from ?? options.backup ?? options.secret ?? options.hostKey ?? options.passwordFile
  if ((file === undefined) === (ofBackup === undefined))
    throw usageError('give either a file, or a backup with --from TARGET or --backup ID')
  if (file !== undefined) return runFileRestore(io, file, options)
  if (options.identityFile !== undefined)
    throw usageError('--identity-file opens a file; a backup needs its password')
  const [api, from] = await connectWithTarget(io, options, 'from')
  const { query, headers } = await encodeChoices(options)
  io.note('Reading the backup')
  const request = {
    method: 'POST',
    headers,
    json: { from, backup: options.backup },
    timeoutMs: RESTORE_MS,
  } as const
  const path = `${CLUSTER_SUBJECT.path}/restore${query}`
  const answer = await call<RestoreReport & { readonly backup: BackupEntry }>(api, path, request)
  const { backup, parts, warnings = [] } = answer
  if (options.json === true) io.writeJson(answer)
  else io.print([`restored: backup ${backup.id} of ${localTime(backup.at)}`, ...reportLines(answer)])
  for (const warning of warnings) io.note(`warning: ${warning}`)
  if (parts.some(({ part, outcome }) => part === 'projects' && outcome === 'restored'))
    io.note('If projects lack their data or images, run: sudo constellation projects restore --all')
}
