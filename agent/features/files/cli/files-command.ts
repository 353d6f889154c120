import type { Command } from 'commander'
import { newCommand } from '../../../cli/client-command.ts'
import { childOf } from '../../../cli/command-tree.ts'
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
  // `files site diff` is `files diff site`, and without a verb it is `list`. The verb checks all words.
  return group
    .argument('[source]', 'show this source; its name may also stand before a command')
    .allowUnknownOption()
    .allowExcessArguments()
    .action(async () => {
      const [name = '', word = '', ...rest] = group.args
      const verb = name.startsWith('-') ? undefined : childOf(group, word)
      await (verb ?? list).parseAsync(verb === undefined ? group.args : [name, ...rest], { from: 'user' })
    })
}
