import { Command } from 'commander'
import { commit } from '../../commit.ts'
import { VERSION } from '../../version.ts'
import { examplesText } from '../client-command.ts'
import type { CliIo } from '../io.ts'

/** `constellation version`: the version and the commit of this program. */
export function versionCommand(io: CliIo): Command {
  return new Command('version')
    .description('Print the version and the commit of this program.')
    .option('--json', 'print it as JSON')
    .addHelpText('after', examplesText(['constellation version', 'constellation version --json']))
    .action((options: { json?: boolean }) => {
      const versions = { version: VERSION, commit: commit(), node: process.version }
      if (options.json === true) io.writeJson(versions)
      else
        io.print(
          `constellation ${versions.version} (Node.js ${versions.node}), commit ${versions.commit ?? 'unknown'}`,
        )
    })
}
