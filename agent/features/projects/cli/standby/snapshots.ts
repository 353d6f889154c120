import { posix } from 'node:path'
import { listed } from '../../../../../runtime/words.ts'
import { connect } from '../../../../cli/client-command.ts'
import type { CliIo } from '../../../../cli/io.ts'
import { localTime, renderTable } from '../../../../cli/table.ts'
import { terminalUser } from '../../../../cli/terminal-user.ts'
import type { PoolSnapshotList } from '../../contract/standby.ts'
import { pathOf } from '../calls.ts'
import { resolveGroup } from '../groups.ts'
import { fetchAccountAfter } from '../procedures/account.ts'
import { deleteSnapshot } from '../procedures/delete-snapshot.ts'
import { rollBackWithData } from '../procedures/snapshots.ts'
import { describeTrashed } from '../procedures/trash-lines.ts'
import type { AskingOptions } from '../questions.ts'
import { printResult } from '../result.ts'
import { show } from '../show.ts'
import { watchBegun } from '../watching/watch.ts'
import { SNAPSHOT_KINDS } from '../words.ts'

export interface PoolSnapshotsOptions extends AskingOptions {
  readonly delete?: string
}

/** Runs `projects snapshots`, which lists the btrfs snapshots of a project's data, or deletes one. */
export async function runSnapshots(io: CliIo, address: string, options: PoolSnapshotsOptions): Promise<void> {
  const name = await resolveGroup(io, options, address, 'with-standby')
  const { delete: id } = options
  if (id === undefined) return show(io, options, pathOf(name, 'snapshots'), listLines)
  const api = await connect(options, io)
  const user = terminalUser(io, options, 'warns')
  const { account, rest, holds } = await deleteSnapshot(api, user, { address, name }, id)
  if (options.json === true) return io.writeJson(rest)
  const after = account && (await fetchAccountAfter(api, account))
  printResult(io, options, { holds, ...describeTrashed(account, after) })
}

/** Runs `projects rollback --with-data`, which sets back both a project's version and its data. */
export async function runDataRollback(
  io: CliIo,
  name: string,
  to: number | undefined,
  options: AskingOptions,
): Promise<void> {
  const api = await connect(options, io)
  await watchBegun(io, api, await rollBackWithData(api, terminalUser(io, options), name, to), options)
}

function listLines({ snapshots, silent }: PoolSnapshotList): readonly string[] {
  const folders = Map.groupBy(
    snapshots.flatMap(({ places }) => places),
    ({ path }) => posix.dirname(path),
  )
  const hostsOf = (places: readonly { readonly node: string }[]): string =>
    folders.size === 1 ? 'each of its HOSTS' : listed([...new Set(places.map(({ node }) => node))])
  const rows = snapshots.map(({ id, at, kind, version, places }) => [
    localTime(at),
    SNAPSHOT_KINDS[kind],
    String(version),
    places.map(({ node }) => node).join(','),
    id,
  ])
  return [
    ...renderTable(['TIME', 'KIND', 'VERSION', 'HOSTS', 'ID'], rows, 'no snapshots'),
    ...folders
      .entries()
      .map(([folder, places]) => `A snapshot has its files in ${folder}/ID on ${hostsOf(places)}.`),
    ...silent.map((node) => `${node} did not answer, so its snapshots are not listed.`),
  ]
}
