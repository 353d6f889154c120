import { createReadStream } from 'node:fs'
import { Command } from 'commander'
import { decodeAscii, EncodingError } from '../../../runtime/encoding.ts'
import type { Places } from '../../cluster/joining/host/installation.ts'
import type { JoinOptions } from '../../cluster/joining/host/join.ts'
import { examplesText } from '../client-command.ts'
import { CliError } from '../errors.ts'
import type { CliIo } from '../io.ts'
import { addHostOptions, findSetup } from '../joining/options.ts'
import { addSetupFlags, choicesIn, hostFlags } from '../setup/flags.ts'

const INPUT_BYTES_MAX = 32_768

/** `constellation join`: every host but the first. */
export function joinCommand(io: CliIo): Command {
  const command = new Command('join')
    .description('Make this host a member of the cluster that invited it, and start its agent.')
    .argument('<token>', 'what init or invite printed; a file with it; or - for standard input')
  return addSetupFlags(addHostOptions(command), hostFlags(io))
    .option('--replace', "take the place of a dead node with the same name, or of this host's former node")
    .option('--discard-own', 'join although this host has keys or services of its own; they are moved aside')
    .addHelpText(
      'after',
      '\nExit codes: 0 joined or already a member, 1 refused, 64 malformed token, 75 worth repeating.',
    )
    .addHelpText(
      'after',
      examplesText([
        'constellation join invitation.txt',
        'constellation join invitation.txt --docker --traefik',
        'constellation join - --advertise 10.0.0.2 --node n2',
      ]),
    )
    .action(async (source: string, options: Places & JoinOptions) => {
      const { looksLikeToken, parseToken } = await import('../../cluster/joining/token.ts')
      // The whole output of `invite` will do, as text or as JSON.
      const find = (text: string): string | undefined => text.split(/\W+/).find(looksLikeToken)
      const text = looksLikeToken(source) ? source : find(await readSource(source, io))
      const token = parseToken(text ?? '')
      const { joinCluster } = await import('../../cluster/joining/host/join.ts')
      const { HostSetup } = await import('../setup/host-setup.ts')
      const setup = await findSetup(options, io)
      const steps = new HostSetup({ choices: choicesIn(options, io) }, setup, io.tables.setups)
      await joinCluster(token, options, { ...setup, steps })
    })
}

/** Reads the beginning of a file or of standard input; one line from a terminal. */
async function readSource(source: string, io: CliIo): Promise<string> {
  let bytes = Buffer.alloc(0)
  try {
    const input = source === '-' ? io.stdin : createReadStream(source.replace(/^@/, ''))
    const isTyped = 'isTTY' in input && input.isTTY === true
    if (isTyped) io.note('Paste the token:')
    for await (const chunk of input) {
      bytes = Buffer.concat([bytes, chunk])
      if (isTyped || bytes.length > INPUT_BYTES_MAX) break
    }
    return decodeAscii(bytes)
  } catch (error) {
    if (error instanceof EncodingError)
      throw new CliError('CLI_USAGE', `the invitation cannot be read: ${error.message}`)
    // The argument is not quoted, because it may be a token that has lost its first letter.
    const { code } = error as NodeJS.ErrnoException
    throw new CliError(
      'CLI_USAGE',
      `this is neither an invitation nor a file that can be read (${code}): "constellation invite" on a member prints the line to run`,
    )
  }
}
