import { type Command, Option } from 'commander'
import { nonEmpty } from '../../../cli/argument-values.ts'
import type { CliIo } from '../../../cli/io.ts'
import { about, changing, YES_OPTION } from './about.ts'
import type { AskingOptions } from './changes.ts'
import { JSON_OPTION } from './deploy-command.ts'
import { pastMoment } from './moment.ts'
import type { DataRestoreOptions, DataSnapshotsOptions } from './snapshots.ts'

export function takeoverCommand(io: CliIo): Command {
  return changing(
    'takeover',
    'Start a project on its standby after its host has died. Writes since the last copy are missing there. While both hosts are up, use `move`, which loses nothing.',
    'gitea',
  )
    .option(...YES_OPTION)
    .action(async (name: string, options: AskingOptions) =>
      (await import('./takeover.ts')).runTakeover(io, name, options),
    )
}

export function snapshotsCommand(io: CliIo): Command {
  return about(
    'snapshots',
    'List the snapshots of the data of a project with a standby.',
    'gitea',
    'gitea --delete 1-20260131T120000000Z-v3-unsent',
  )
    .option('--delete <id>', 'delete this snapshot for good', nonEmpty)
    .option(...JSON_OPTION)
    .action(async (name: string, options: DataSnapshotsOptions) =>
      (await import('./snapshots.ts')).runSnapshots(io, name, options),
    )
}

export function restoreCommand(io: CliIo): Command {
  return changing(
    'restore',
    'Set the data of a project back to a snapshot. The project stops briefly, and the present data are kept as one more snapshot.',
    'gitea --at 10m',
    "gitea --at '2026-01-31 14:30'",
    'gitea --snapshot 1-20260131T120000000Z-v3-copy',
  )
    .addOption(
      new Option('--at <time>', 'the last snapshot up to this time: 10m (ago), 14:30, or a date and time')
        .argParser((value) => pastMoment(value, Date.now()))
        .conflicts('snapshot'),
    )
    .option('--snapshot <id>', 'one that `snapshots` lists', nonEmpty)
    .option(...YES_OPTION)
    .action(async (name: string, options: DataRestoreOptions) =>
      (await import('./snapshots.ts')).runRestore(io, name, options),
    )
}
