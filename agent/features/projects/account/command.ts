import type { Command } from 'commander'
import { nonEmpty } from '../../../cli/argument-values.ts'
import type { CliIo } from '../../../cli/io.ts'
import { about, JSON_OPTION, YES_OPTION } from '../cli/about.ts'
import type { DataOptions } from './run.ts'

export function dataCommand(io: CliIo): Command {
  return about(
    'data',
    'List the volumes, folders and pools of a project on all hosts. That includes the old data that moves and restores have left, and works after `remove` too. Exit code 1 if a place that was to be deleted stays.',
    'shop',
    'shop --delete 3f9a01c2d4',
    'shop --delete replaced',
  )
    .option(
      '--delete <id>',
      'delete this place for good; "replaced" deletes all replaced places that nothing needs',
      nonEmpty,
    )
    .option(...YES_OPTION)
    .option(...JSON_OPTION)
    .action(async (name: string, options: DataOptions) =>
      (await import('./run.ts')).runData(io, name, options),
    )
}
