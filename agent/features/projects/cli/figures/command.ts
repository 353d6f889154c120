import type { Command } from 'commander'
import { type ClientOptions, clientCommand } from '../../../../cli/client-command.ts'
import type { CliIo } from '../../../../cli/io.ts'
import { JSON_OPTION } from '../about.ts'
import { projectName } from '../values.ts'

/** `constellation projects top`. */
export function topCommand(io: CliIo): Command {
  return clientCommand(
    'top',
    'Show CPU, memory, data, restarts and requests, with charts of the last 24 hours.',
    [
      'constellation projects top',
      'constellation projects top shop',
      'constellation projects top shop --json | jq .total.memoryBytes',
    ],
  )
    .argument('[project]', 'show the services, data and routes of this project', projectName)
    .option(...JSON_OPTION)
    .action(async (name: string | undefined, options: ClientOptions) =>
      (await import('./top.ts')).runTop(io, name, options),
    )
}
