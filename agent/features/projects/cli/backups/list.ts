import { isInFuture } from '../../../../../providers/projects/model/backups/dates.ts'
import { shellQuote } from '../../../../../runtime/shell-quote.ts'
import { abridged, sizeText } from '../../../../../runtime/text.ts'
import { counted } from '../../../../../runtime/words.ts'
import type { CliIo } from '../../../../cli/io.ts'
import { printPossiblyStale } from '../../../../cli/possibly-stale.ts'
import { cell, localTime, paragraphs, renderTable, section } from '../../../../cli/table.ts'
import type { BackupList, BackupStatusAnswer } from '../../contract/backups.ts'
import type { PoolSnapshotList } from '../../contract/standby.ts'
import { CHANGE_TIMEOUT_MS, call } from '../calls.ts'
import { fetchAddresses } from '../groups.ts'
import { fetchSnapshots, problemLines } from '../procedures/restore-choice.ts'
import { SNAPSHOT_KINDS } from '../words.ts'
import { connectWithTarget } from './access.ts'
import type { BackupSourceOptions } from './options.ts'
import { backupStatusLines } from './status.ts'
import { type BackupSubject, CLUSTER_SUBJECT, projectSubject } from './subject.ts'

/** Lists the backups of a project or else of the cluster, then the snapshots, and the targets. The exit code is 1 if a present target cannot be read. */
export async function runBackups(
  io: CliIo,
  project: string | null,
  options: BackupSourceOptions,
): Promise<void> {
  const subject = project === null ? CLUSTER_SUBJECT : projectSubject(project)
  const [api, from] = await connectWithTarget(io, options, 'from')
  const [known, list, pools] = await Promise.all([
    call<BackupStatusAnswer>(api, `${subject.path}/policy`),
    from === undefined
      ? call<BackupList>(api, subject.path, { timeoutMs: CHANGE_TIMEOUT_MS })
      : call<BackupList>(api, `${subject.path}/search`, { method: 'POST', json: { from } }),
    from === undefined && project !== null ? fetchSnapshots(api, project) : null,
  ])
  const { snapshots = [], silent = [] } = pools ?? {}
  const status = from === undefined ? withProblems(known, list) : known
  const tasks = await fetchAddresses(api, subject.name, status.tasks)
  const backups = await fetchAddresses(api, subject.name, list.backups)
  const targets =
    status.targets.length > 0
      ? backupStatusLines({ ...status, tasks })
      : [`none; add one with \`sudo ${subject.command('backup')} --to TARGET\`, or read one with --from`]
  printPossiblyStale(io, options, { ...list, snapshots, silent, ...status }, () =>
    paragraphs([
      tableOf({ ...list, backups }, snapshots),
      periodicLines(subject, snapshots),
      from === undefined
        ? [...section('Targets', targets), ...section('Former', status.formerTargets ?? [])]
        : [],
    ]),
  )
  const { awaited = [], problems = [] } = Object.groupBy(list.problems, ({ address, isMissing }) =>
    isMissing && awaitsFirstBackup(status, address) ? 'awaited' : 'problems',
  )
  io.note([
    ...awaited.map(
      ({ address }) => `The first backup to ${address} has not ended, so nothing is listed there yet.`,
    ),
    ...problemLines({ ...list, problems }),
    ...list.problems.flatMap(({ address, isFormer }) =>
      isFormer && status.formerTargets?.includes(address)
        ? `If ${address} is gone for good, \`sudo ${subject.command('backup')} --remove ${shellQuote(address)}\` forgets it.`
        : [],
    ),
    ...futureLines([...list.backups, ...snapshots]),
    ...silent.map((node) => `warning: ${node} did not answer, so its snapshots are not listed`),
  ])
  if (problems.some(({ isFormer }) => !isFormer)) io.exitCode = 1
}

/** Tells whether the first backup to a target is due or under way. Until it has created the repository, that target cannot be read. */
function awaitsFirstBackup({ tasks }: BackupStatusAnswer, target: string): boolean {
  const own = tasks.filter(({ kind, address }) => kind === 'backup' && address === target)
  return (
    own.length > 0 &&
    own.every(({ last, state, obstacle }) => last === null && state !== 'idle' && obstacle === null)
  )
}

/** Marks the backup targets that could not be read just now as unreadable, whatever their last scheduled check has found. */
function withProblems(status: BackupStatusAnswer, { problems }: BackupList): BackupStatusAnswer {
  const tasks = status.tasks.map((task) => {
    const problem =
      task.kind === 'backup' && task.lastOk && problems.find(({ address }) => address === task.address)
    return problem ? { ...task, standing: { state: 'unreadable' as const, reason: problem.text } } : task
  })
  return { ...status, tasks }
}

function periodicLines({ name }: BackupSubject, snapshots: PoolSnapshotList['snapshots']): readonly string[] {
  const times = snapshots
    .flatMap(({ kind, at }) => (kind === 'copy' ? at : []))
    .sort()
    .map((at) => localTime(at))
  if (times.length === 0) return []
  const span = times.length === 1 ? `of ${times[0]}` : `from ${times[0]} to ${times.at(-1)}`
  return [
    `${counted(times.length, 'periodic snapshot')} ${span}; \`constellation projects snapshots ${name}\` lists them.`,
  ]
}

function futureLines(entries: readonly { readonly id: string; readonly at: string }[]): readonly string[] {
  const ids = entries.flatMap(({ id, at }) => (isInFuture(Date.parse(at), Date.now()) ? id : []))
  return ids.length === 0
    ? []
    : [
        `warning: a wrong clock has dated ${abridged(ids, 3)} in the future; \`restore\` takes these only by their ID`,
      ]
}

function tableOf(
  { backups, problems }: BackupList,
  snapshots: PoolSnapshotList['snapshots'],
): readonly string[] {
  const rows = backups.map(({ at, copy, group, method, version, bytes, id, places }) => {
    const kind = `backup${copy && ` of ${copy}`}${group ? ` of ${group}` : ''}${method === 'dump' ? ', with dumps' : ''}`
    const where = places.map(({ address }) => address).join(', ')
    return [localTime(at), kind, cell(version || null), sizeText(bytes), id, where]
  })
  for (const { at, kind, version, id, places } of snapshots.filter((each) => each.kind !== 'copy')) {
    const where = places.map(({ node }) => node).join(', ')
    rows.push([localTime(at), `snapshot, ${SNAPSHOT_KINDS[kind]}`, cell(version || null), '-', id, where])
  }
  const empty = problems.length === 0 ? 'no backups' : 'no backups could be read'
  return renderTable(['TIME', 'KIND', 'VERSION', 'SIZE', 'ID', 'WHERE'], rows, empty)
}
