import { type Command, Option } from 'commander'
import { shellQuote } from '../../../runtime/shell-quote.ts'
import type { OwnAddress } from '../../cluster/joining/host/address.ts'
import type { InstallationPaths } from '../../cluster/joining/host/installation.ts'
import { nonEmpty } from '../argument-values.ts'
import { newCommand } from '../client-command.ts'
import { CliError } from '../errors.ts'
import type { CliIo } from '../io.ts'
import { adoptInvitation, printInvitation, readPrepared } from '../joining/invitation.ts'
import { addHostOptions, addTermOptions, findSetup, type TermOptions } from '../joining/options.ts'
import { Dialogue } from '../setup/dialogue.ts'
import { addSetupFlags, allFlags, choicesIn } from '../setup/flags.ts'

const USES = 10

interface InitFlags extends InstallationPaths, TermOptions {
  readonly access?: boolean
  readonly advertise?: string
  readonly invitation?: string
  readonly invite: boolean
}

/** `constellation init`: the first host of a cluster. */
export function initCommand(io: CliIo): Command {
  const command = newCommand(
    'init',
    'Create a cluster on this host, start its agent, and print the line that the other hosts join with. On a terminal it offers what it finds, unless flags say what to set up.',
    [
      'constellation init',
      'constellation init --access --docker --traefik --address 192.168.1.50 --domain example.com',
      'constellation init --advertise 10.0.0.1',
    ],
  )
  return addTermOptions(addSetupFlags(addHostOptions(command), allFlags(io)), USES)
    .option('--no-access', 'leave access control off, as a script does without --access, and offer nothing')
    .option(
      '--invitation <file>',
      'admit hosts with the token of "invite prepare" in this file, or - for standard input, and print none',
      nonEmpty,
    )
    .addOption(new Option('--no-invite', 'make no invitation').conflicts(['invitation', 'uses', 'ttl']))
    .action(async (options: InitFlags) => {
      const prepared = options.invitation === undefined ? null : await readPrepared(options.invitation, io)
      const { initCluster } = await import('../../cluster/joining/host/init.ts')
      const { HostSetup } = await import('../setup/host-setup.ts')
      using dialogue = Dialogue.on(io)
      const setup = await findSetup(options, io)
      const choices = choicesIn(options, io)
      const wishes = { choices, dialogue: options.access === false ? null : dialogue, needsFlags: true }
      const steps = new HostSetup(wishes, setup, io.tables.setups)
      const hosts = await initCluster(
        { ...options, invited: prepared?.addresses[0], choose: (found) => choose(found, dialogue) },
        { ...setup, steps },
      )
      if (hosts === null) {
        const again = await repetition(command, setup.installation.file)
        io.print(
          prepared === null
            ? `While it runs, "${again}" prints the line for the other hosts.`
            : [
                'The invitation admits nobody until you repeat this command while the agent runs:',
                '',
                `  ${again}`,
              ],
        )
        return
      }
      if (prepared !== null) await adoptInvitation(prepared, options, io)
      else if (options.invite)
        await printInvitation(options, io, io.isTerminal || Object.keys(choices).length > 0)
      if (hosts < 3) io.print('Two hosts survive no failure, three survive one.')
      // With other flags there is no question, because a script that has a terminal would wait for the answer forever.
      if (io.isAttended && options.access === undefined && steps.foundsWithout('access'))
        io.note(
          'Access control is off, so every user of a host can change the cluster. "sudo constellation setup --access" enables it.',
        )
    })
}

/** The command that makes or adopts the invitation once the agent runs. The other flags are in the configuration by then. */
async function repetition(command: Command, file: string): Promise<string> {
  const { USUAL_FILE } = await import('../../cluster/joining/host/installation.ts')
  const { looksLikeToken } = await import('../../cluster/joining/token.ts')
  const { durationText } = await import('../../config/duration-text.ts')
  const { invitation, uses, ttl } = command.opts<InitFlags>()
  const isGiven = (option: string): boolean => command.getOptionValueSource(option) === 'cli'
  return [
    ...['constellation', 'init'],
    ...(file === USUAL_FILE ? [] : ['--config', file]),
    ...(invitation === undefined ? [] : ['--invitation', looksLikeToken(invitation) ? 'TOKEN' : invitation]),
    ...(isGiven('uses') ? ['--uses', String(uses)] : []),
    ...(isGiven('ttl') ? ['--ttl', durationText(ttl)] : []),
  ]
    .map(shellQuote)
    .join(' ')
}

async function choose(found: readonly OwnAddress[], dialogue: Dialogue | null): Promise<string> {
  const shown = found.map(({ ip, device }) => `${ip} (${device})`)
  const question = `At which address do the other hosts reach this one? Type 1-${found.length}:`
  let line = await dialogue?.ask([...shown.map((text, i) => `  ${i + 1}  ${text}`), question])
  for (; typeof line === 'string'; line = await dialogue?.ask([question])) {
    const chosen = found.find(({ ip }, i) => line === ip || line === String(i + 1))
    if (chosen !== undefined) return chosen.ip
  }
  throw new CliError(
    'CLI_USAGE',
    `this host has several addresses: ${shown.join(', ')}. Name the one that the other hosts reach with --advertise`,
  )
}
