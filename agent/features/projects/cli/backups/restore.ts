import { sizeText } from '../../../../../runtime/text.ts'
import { lasting } from '../../../../../runtime/words.ts'
import type { ApiClient } from '../../../../cli/api-client.ts'
import type { CliIo } from '../../../../cli/io.ts'
import { localTime } from '../../../../cli/table.ts'
import type { BackupRestoreAnswer } from '../../api/answers.ts'
import type { BackupRestoreOrder } from '../../backups/operations.ts'
import { call, pathOf } from '../calls.ts'
import { warnAndConfirm } from '../changes.ts'
import { goalAfter } from '../goals.ts'
import { restoreSnapshot } from '../snapshots.ts'
import { watchChange } from '../watch.ts'
import { connectWithTarget } from './access.ts'
import type { ProjectRestoreOptions } from './choice.ts'
import { chooseRestore } from './choice.ts'

/** `projects restore NAME`. */
export async function runRestore(io: CliIo, name: string, options: ProjectRestoreOptions): Promise<void> {
  const [api, from] = await connectWithTarget(io, options, 'from')
  const { kind, id } = await chooseRestore(io, api, name, options)
  const atMs = id === undefined ? options.at : undefined
  if (kind === 'snapshot') return restoreSnapshot(io, name, options, { atMs, snapshot: id })
  const order = { from, on: options.on, as: options.as }
  // Each request reads the targets, so there is a dry run only for a person who is asked.
  const dryRun = options.yes !== true
  const preview = await postRestore(api, name, { ...order, backup: id, atMs, dryRun })
  await warnAndConfirm(io, options.as ?? name, options, previewLines(name, preview))
  const { project, backup } = dryRun
    ? await postRestore(api, name, { ...order, backup: preview.backup.id })
    : preview
  await watchChange(io, api, project, goalAfter(project), options, { backup })
}

export function postRestore(
  api: ApiClient,
  name: string,
  json: Omit<BackupRestoreOrder, 'by'>,
): Promise<BackupRestoreAnswer> {
  return call(api, pathOf(name, 'backups/restore'), { method: 'POST', json })
}

/** Describes what a restore is going to do. */
export function previewLines(
  name: string,
  { project, backup, notes }: BackupRestoreAnswer,
): readonly string[] {
  const { id, at, version, bytes } = backup
  const as = project.summary.name === name ? '' : ` as ${project.summary.name}`
  const when = `${localTime(at)}, ${lasting(Math.max(0, Date.now() - Date.parse(at)))} ago`
  return [
    `${name} will be restored${as}${project.move ? ` on ${project.move.to}` : ''} from the backup ${id} of ${when} (version ${version}, ${sizeText(bytes)}).`,
    ...notes,
  ]
}
