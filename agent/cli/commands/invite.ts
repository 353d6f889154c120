import type { Command } from 'commander'
import type { InstallationPaths } from '../../cluster/joining/host/installation.ts'
import { nonEmpty } from '../argument-values.ts'
import { newCommand } from '../client-command.ts'
import { CliError } from '../errors.ts'
import type { CliIo } from '../io.ts'
import { order, printInvitation, timeText, warnOfFirewall } from '../joining/invitation.ts'
import { addPlaceOptions, addTermOptions, type TermOptions } from '../joining/options.ts'
import { cell, renderTable } from '../table.ts'

type InviteOptions = InstallationPaths & TermOptions & { readonly json?: boolean }

/** `constellation invite`: makes, lists and ends invitations. */
export function inviteCommand(io: CliIo): Command {
  const command = agentCommand(
    'invite',
    'Print a line with which another host joins. Run it on a member, as root.',
    ['constellation invite --name n4', 'constellation invite --uses 5 --ttl 24h'],
  )
  return addTermOptions(command, 1)
    .option('--name <name>', 'the name that the new host gets', nonEmpty)
    .addCommand(prepareCommand(io))
    .addCommand(listCommand(io))
    .addCommand(revokeCommand(io))
    .action(async (options: InviteOptions) => {
      if (options.name !== undefined && options.uses > 1)
        throw new CliError('CLI_USAGE', 'only one host can have the name of --name: leave --uses out')
      await printInvitation(options, io)
      await warnOfFirewall(options, io)
    })
}

function prepareCommand(io: CliIo): Command {
  return newCommand(
    'prepare',
    'Print a token for a cluster that does not exist yet, on any machine. Give it to "init --invitation" on the first host, and to "join" on the others.',
    ['constellation invite prepare 10.0.0.1 > invitation.txt'],
  )
    .argument('<address>', 'HOST or HOST:PORT at which the other hosts will reach the first one')
    .action(async (address: string, _options: unknown, command: Command) => {
      const flag = command.parent?.options.find(
        (each) => command.parent?.getOptionValueSource(each.attributeName()) === 'cli',
      )
      // Ignoring --uses or --ttl would admit more hosts than the operator believes.
      if (flag !== undefined)
        throw new CliError('CLI_USAGE', `prepare takes no ${flag.long}`, {
          remedy: 'give --uses and --ttl to "init --invitation"',
        })
      const { founderAddress } = await import('../../cluster/joining/host/address.ts')
      const { formatToken, prepareToken } = await import('../../cluster/joining/token.ts')
      io.print(formatToken(prepareToken(founderAddress(address))))
    })
}

function listCommand(io: CliIo): Command {
  return agentCommand('list', 'List the invitations that have not expired, and who used them.', [
    'constellation invite list',
  ]).action(async (_options: unknown, command: Command) => {
    const options = command.optsWithGlobals<InviteOptions>()
    const invitations = await order({ order: 'list' }, options, io)
    if (options.json === true) return io.writeJson(invitations, 2)
    const rows = invitations.map(({ id, state, uses, usedBy, expires, name, by }) => {
      const users = usedBy.map((use) => use.name).join(', ')
      return [id, state, `${usedBy.length}/${uses}`, timeText(expires), name, by, users].map(cell)
    })
    io.print(
      renderTable(['ID', 'STATE', 'USES', 'EXPIRES', 'FOR', 'MADE ON', 'USED BY'], rows, 'no invitations'),
    )
  })
}

function revokeCommand(io: CliIo): Command {
  return agentCommand('revoke', 'Revoke an invitation. Hosts that have joined with it stay.', [
    'constellation invite revoke 3f9c01d27ab4',
  ])
    .argument('<id>', 'its id, or its token')
    .action(async (text: string, _options: unknown, command: Command) => {
      const options = command.optsWithGlobals<InviteOptions>()
      const { looksLikeToken, parseToken } = await import('../../cluster/joining/token.ts')
      const revoked = await order(
        { order: 'revoke', id: looksLikeToken(text) ? parseToken(text).id : text },
        options,
        io,
      )
      if (options.json === true) io.writeJson(revoked, 2)
      else io.print(`revoked ${revoked.id}`)
    })
}

/** A command that finds the agent of this host and its key by the flags of that agent. */
function agentCommand(name: string, description: string, examples: readonly string[]): Command {
  return addPlaceOptions(newCommand(name, description, examples))
    .option('--mesh <host:port>', 'mesh address of the agent (default: as configured)')
    .option('--cluster-key-file <file>', 'file with the cluster key (default: as configured)')
    .option('--json', 'print JSON')
}
