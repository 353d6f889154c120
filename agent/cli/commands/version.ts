import type { Command } from 'commander'
import { commit } from '../../commit.ts'
import { VERSION } from '../../version.ts'
import { newCommand } from '../client-command.ts'
import type { CliIo } from '../io.ts'

/** `constellation version`: the version and the commit of this program. */
export function versionCommand(io: CliIo): Command {
  return newCommand('version', 'Print the version and the commit of this program.', [
    'constellation version',
    'constellation version --json',
  ])
    .option('--json', 'print it as JSON')
    .action((options: { json?: boolean }) => {
      const versions = { version: VERSION, commit: commit(), node: process.version }
      if (options.json === true) io.writeJson(versions)
      else
        io.print(
          `constellation ${versions.version} (Node.js ${versions.node}), commit ${versions.commit ?? 'unknown'}`,
        )
    })
}
