import type { Command } from 'commander'
import { type ClientOptions, clientCommand } from '../client-command.ts'
import type { CliIo } from '../io.ts'

/** `constellation status`: the summary of `doctor`. */
export function statusCommand(io: CliIo): Command {
  return clientCommand(
    'status',
    'Show hosts, leader, services and findings on one screen. Exit code 1 if something has failed.',
    ['constellation status', 'constellation status --json'],
  )
    .option('--json', 'print JSON, with every host, service and finding')
    .action(async (options: ClientOptions) => {
      const { showStatus } = await import('../doctor/status.ts')
      await showStatus(options, io)
    })
}
