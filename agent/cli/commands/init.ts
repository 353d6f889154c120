import type { Command } from 'commander'
import type { OwnAddress } from '../../cluster/joining/host/address.ts'
import type { Places } from '../../cluster/joining/host/installation.ts'
import { newCommand } from '../client-command.ts'
import { CliError } from '../errors.ts'
import type { CliIo } from '../io.ts'
import { printInvitation } from '../joining/invitation.ts'
import { addHostOptions, addTermOptions, findSetup, type TermOptions } from '../joining/options.ts'

const USES = 10

/** `constellation init`: the first host of a cluster. */
export function initCommand(io: CliIo): Command {
  const command = newCommand(
    'init',
    'Create a cluster on this host, start its agent, and print the line that the other hosts join with.',
    ['constellation init', 'constellation init --advertise 10.0.0.1'],
  )
  return addTermOptions(addHostOptions(command), USES).action(
    async (options: Places & TermOptions & { readonly advertise?: string }) => {
      const { initCluster } = await import('../../cluster/joining/host/init.ts')
      const hosts = await initCluster(
        { ...options, choose: (found) => choose(found, io) },
        await findSetup(options, io),
      )
      if (hosts === null) return
      await printInvitation(options, io)
      if (hosts < 3) io.print('Two hosts survive no failure, three survive one.')
    },
  )
}

async function choose(found: readonly OwnAddress[], io: CliIo): Promise<string> {
  const shown = found.map(({ ip, device }) => `${ip} (${device})`)
  if (io.isTerminal && 'isTTY' in io.stdin && io.stdin.isTTY === true) {
    // In the executable, `import()` of a module of Node prints a warning.
    const { createInterface } = process.getBuiltinModule('node:readline')
    const question = `At which address do the other hosts reach this one? Type 1-${found.length}:`
    io.print([...shown.map((text, i) => `  ${i + 1}  ${text}`), question])
    using lines = createInterface({ input: io.stdin })
    for await (const line of lines) {
      const chosen = found.find(({ ip }, i) => [ip, String(i + 1)].includes(line.trim()))
      if (chosen !== undefined) return chosen.ip
      io.print(question)
    }
  }
  throw new CliError(
    'CLI_USAGE',
    `this host has several addresses: ${shown.join(', ')}. Name the one that the other hosts reach with --advertise`,
  )
}
