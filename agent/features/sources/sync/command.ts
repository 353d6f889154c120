import { type Command, InvalidArgumentError, Option } from 'commander'
import { duration, nonEmpty } from '../../../cli/argument-values.ts'
import { clientCommand } from '../../../cli/client-command.ts'
import { helpNotes } from '../../../cli/help/notes.ts'
import type { CliIo } from '../../../cli/io.ts'
import type { SyncOptions } from './run-sync.ts'

const HELP = `
Each revision is written whole to FOLDER/releases/REVISION, and then the link FOLDER/current is switched. Point your server to that.
All files are readable by whoever may enter FOLDER; for a private source, make it first with a mode such as 750.

The command runs after each switch, in FOLDER and without a shell. It finds FILES_SOURCE, FILES_RELEASE (a path), FILES_REVISION and
FILES_PREVIOUS in its environment. If it fails, the link goes back and it runs again.

As a service: write FOLDER= and COMMAND= to /etc/constellation/files/SOURCE.env, then
  systemctl enable --now constellation-files@SOURCE

Exit codes: 0 done or stopped, 1 failed, 64 usage, 75 not done yet (the folder is locked, the host lacks the revision, or no leader
confirms it).`

/** `files sync`. */
export function syncCommand(io: CliIo): Command {
  return clientCommand('sync', 'Keep a folder of this host on the current revision of a source.', [
    'constellation files sync site /srv/site',
    'constellation files sync site /srv/site --once',
    'constellation files sync proxy /srv/proxy -- systemctl reload nginx',
  ])
    .argument('<source>', 'name of the source')
    .argument('<folder>', 'where `current` and `releases` go', nonEmpty)
    .argument('[command...]', 'after --: what to run after each switch')
    .option('--once', 'end when the folder has the current revision')
    .option('--keep <count>', 'releases to keep, the current one among them', keepCount, 3)
    .option('--repair', 'write a fresh release if files were changed by hand')
    .addOption(
      new Option('--timeout <duration>', 'time limit of the command')
        .argParser(duration('100ms', '24h'))
        .default(60_000, '1m'),
    )
    .addOption(
      new Option('--wait <duration>', 'with --once: how long this host may take to get the revision')
        .argParser(duration('0s', '24h'))
        .default(600_000, '10m'),
    )
    .addOption(
      new Option('--forget', 'only stop showing the folder of a sync that has ended').conflicts([
        'once',
        'repair',
      ]),
    )
    .option('--json', 'with --once: print the result as JSON')
    .addHelpText('after', helpNotes(HELP))
    .action(async (source: string, folder: string, argv: string[], options: SyncOptions) =>
      (await import('./run-sync.ts')).runSync(io, source, folder, argv, options),
    )
}

function keepCount(value: string): number {
  if (/^\d+$/.test(value) && Number(value) >= 1 && Number(value) <= 100) return Number(value)
  throw new InvalidArgumentError('It must be a whole number 1-100.')
}
