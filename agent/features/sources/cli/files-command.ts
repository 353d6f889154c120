import type { Command } from 'commander'
import { newCommand } from '../../../cli/client-command.ts'
import { withNameFirst } from '../../../cli/command-tree.ts'
import type { CliIo } from '../../../cli/io.ts'
import { pushCommand } from '../push/command.ts'
import { syncCommand } from '../sync/command.ts'
import { addCommand, listCommand, managingCommands } from './source-commands.ts'

/** `constellation files`: sources, and the folders that follow them. */
export function filesCommand(io: CliIo): Command {
  const list = listCommand(io)
  const group = newCommand('files', 'Keep a folder equal on all hosts.', [
    'sudo constellation files add site https://github.com/me/site',
    'sudo constellation files push notes ./notes',
    'sudo constellation files sync site /srv/site',
    'constellation files',
    'constellation files site',
    'sudo constellation files rollback site',
  ])
  group.addCommand(list)
  group.addCommand(addCommand(io))
  group.addCommand(pushCommand(io))
  group.addCommand(syncCommand(io))
  for (const command of managingCommands(io)) group.addCommand(command)
  return withNameFirst(group, list, 'source')
}
