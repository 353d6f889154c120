import type { Command } from 'commander'
import type { Config } from '../../config/types.ts'
import { newCommand } from '../client-command.ts'
import { addConfigOptions, type ConfigOptions, loadWithoutAgent } from '../config-options.ts'
import type { CliIo } from '../io.ts'

/** `constellation validate`: checks a configuration and its service files like `agent`, without starting anything. */
export function validateCommand(io: CliIo): Command {
  const command = newCommand(
    'validate',
    'Check a configuration file together with the environment and these flags, and the service files it points to.',
    [
      'constellation validate /etc/constellation/constellation.yaml',
      'constellation validate new.yaml --cluster-key-file /etc/constellation/cluster.key',
    ],
  ).argument('<file>', 'YAML configuration')
  return addConfigOptions(command).action(async (file: string, options: ConfigOptions) => {
    const { providers, checks } = (await loadWithoutAgent(options, file, io)).config
    io.print(`ok: ${file}`)
    if (providers.files !== null) await checkServiceFiles(providers.files.directory, checks, io)
  })
}

/** A bad service file does not keep an agent from starting, so it counts as a failure, not as a bad configuration. */
async function checkServiceFiles(directory: string, checks: Config['checks'], io: CliIo): Promise<void> {
  const { checkFolder } = await import('../../../providers/service-files/content.ts')
  const { parseFileService } = await import('../../service-files/definition.ts')
  const { files, problems, unread } = await checkFolder(directory, (definition, source) =>
    parseFileService(definition, source, checks),
  )
  for (const line of [...unread, ...problems]) io.note(line)
  if (problems.length > 0) io.exitCode = 1
  else io.print(`ok: ${directory} (${files} ${files === 1 ? 'file' : 'files'})`)
}
