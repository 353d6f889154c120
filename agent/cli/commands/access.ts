import type { Command } from 'commander'
import { nodeCommands } from '../access/nodes.ts'
import { checkCommand, whoamiCommand } from '../access/questions.ts'
import { recordCommand } from '../access/records.ts'
import { disableCommand, enableCommand, recoverCommand } from '../access/switches.ts'
import { newCommand } from '../client-command.ts'
import type { CliIo } from '../io.ts'

/** `constellation access`: who may do what. */
export function accessCommand(io: CliIo): Command {
  const command = newCommand('access', 'Manage access control: tokens, policies and roles.', [
    'constellation access policy create web --rules web.hcl',
    'constellation access token create --policy web',
    'constellation access enable',
  ])
    .addCommand(enableCommand(io))
    .addCommand(disableCommand(io))
    .addCommand(recoverCommand(io))
    .addCommand(whoamiCommand(io))
    .addCommand(checkCommand(io))
  for (const kind of ['token', 'policy', 'role'] as const) command.addCommand(recordCommand(io, kind))
  for (const each of nodeCommands(io)) command.addCommand(each)
  return command
}
