import type { Command } from 'commander'
import { nonEmpty, repeated } from '../../../cli/argument-values.ts'
import { clientCommand } from '../../../cli/client-command.ts'
import type { CliIo } from '../../../cli/io.ts'
import { excluding } from './exclude.ts'
import type { PushOptions } from './push.ts'

/** `constellation files push`. */
export function pushCommand(io: CliIo): Command {
  return clientCommand(
    'push',
    'Make the files of a folder the new revision of a source, and wait until the hosts have it. The first push creates the source. It sends only what the agent lacks, and leaves out .git. Exit code 0 when it is done, 1 if it failed, 75 if it is not done yet.',
    [
      'sudo constellation files push site ./public',
      "sudo constellation files push site . --exclude node_modules --exclude '*.log'",
      'sudo constellation files push site ./public --dry-run',
    ],
  )
    .summary('Make the files of a folder the new revision of a source.')
    .argument('<source>', 'name of the source', nonEmpty)
    .argument('<folder>', 'the folder whose content becomes the revision', nonEmpty)
    .option(
      '--exclude <pattern>',
      'leave out what matches, as a line of .gitignore does; repeatable',
      patterns,
    )
    .option('--allow-empty', 'push a folder without files, which removes all files on every host')
    .option('--dry-run', 'show what would change, and change nothing')
    .option('-d, --detach', 'wait only until a second host has the files')
    .option('--json', 'print the result as JSON')
    .action(async (name: string, folder: string, options: PushOptions) =>
      (await import('./push.ts')).runPush(io, name, folder, options),
    )
}

function patterns(value: string, previous?: readonly string[]): readonly string[] {
  excluding([value])
  return repeated(value, previous)
}
