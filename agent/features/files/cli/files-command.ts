import type { Command } from 'commander'
import { newCommand } from '../../../cli/client-command.ts'
import type { CliIo } from '../../../cli/io.ts'

/** `constellation files`: sources, and the folders that follow them. */
export function filesCommand(_io: CliIo): Command {
  return newCommand('files', 'Keep a folder equal on all hosts.', ['constellation files'])
}
