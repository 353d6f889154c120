import type { Command } from 'commander'
import { type ClientOptions, clientCommand, connect } from '../client-command.ts'
import type { CliIo } from '../io.ts'

/** `constellation doctor`: what is wrong, and what to do. */
export function doctorCommand(io: CliIo): Command {
  return clientCommand('doctor', 'Say what is wrong and what to do. Exit code 1 if something has failed.', [
    'constellation doctor',
  ])
    .option('--json', 'print JSON')
    .action(async (options: ClientOptions) => {
      const { askAgent } = await import('../doctor/ask-agent.ts')
      const { exitCodeOf, linesOf, rowsOf, verdict } = await import('../doctor/lines.ts')
      const examination = await askAgent(await connect(options, io))
      io.exitCode = exitCodeOf(examination.findings)
      if (options.json === true) io.writeJson(rowsOf(examination))
      else io.print([...rowsOf(examination).flatMap(linesOf), verdict(examination.findings)])
    })
}
