import { Argument, type Command } from 'commander'
import { nonEmpty } from '../../../cli/argument-values.ts'
import { newCommand } from '../../../cli/client-command.ts'
import type { CliIo } from '../../../cli/io.ts'

interface ConfigOptions {
  readonly bridge?: boolean
  readonly config?: string
}

/** `constellation traefik config`: the files for people who run Traefik themselves. */
export function configCommand(io: CliIo): Command {
  return newCommand(
    'config',
    'Print the static configuration and the Compose file for a Traefik that you run yourself. Needs no agent.',
    [
      'constellation traefik config',
      'constellation traefik config traefik.yml --bridge > traefik.yml',
      'constellation traefik config compose.yaml --bridge > compose.yaml',
    ],
  )
    .addArgument(new Argument('[name]', 'print only this file').choices(['traefik.yml', 'compose.yaml']))
    .option('--bridge', 'for a container in a bridge network, and not in that of the host')
    .option(
      '--config <file>',
      'configuration of the agent, for its ports (env CONSTELLATION_CONFIG, default: the installed one if you may read it)',
      nonEmpty,
    )
    .action(async (name: string | undefined, options: ConfigOptions) => {
      const { Installation } = await import('../../../cluster/joining/host/installation.ts')
      const { ownTraefikFiles } = await import('./own-traefik.ts')
      const files = ownTraefikFiles(new Installation(options, io).config, options.bridge === true)
      io.write(files[name ?? ''] ?? Object.values(files).join('---\n'))
    })
}
