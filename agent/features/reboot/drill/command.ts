import { type Command, Option } from 'commander'
import { duration } from '../../../cli/argument-values.ts'
import { clientCommand } from '../../../cli/client-command.ts'
import { helpNotes } from '../../../cli/help/notes.ts'
import type { CliIo } from '../../../cli/io.ts'
import type { DrillOptions } from './run-drill.ts'
import { DURATION_S } from './timing.ts'

const HELP = `
Exit codes: 0 passed; 1 if a route stayed down, something depends on the host, or the drill was
refused or not completed; 64 usage.`

/** `constellation drill`: takes a host out for a while, and reports what visitors have seen. */
export function drillCommand(io: CliIo): Command {
  return clientCommand(
    'drill',
    'Drain a host for a limited time, probe every route from another host, put it back, and report what visitors have seen. ' +
      'Shows the plan and asks first. It loses no data, and ends by itself if this command dies.',
    ['constellation drill n2', 'constellation drill n2 --for 5m --yes --json'],
  )
    .argument('<node>', 'name or id of the host')
    .addOption(
      new Option(
        '--for <duration>',
        'how long the host is out, including the time that its projects need to move',
      )
        .argParser(duration(`${DURATION_S.min}s`, `${DURATION_S.max}s`))
        .default(DURATION_S.default * 1000, `${DURATION_S.default}s`),
    )
    .option('--yes', 'do not ask')
    .option('--json', 'print the report as JSON')
    .addHelpText('after', helpNotes(HELP))
    .action(async (node: string, options: DrillOptions) =>
      (await import('./run-drill.ts')).runDrill(node, options, io),
    )
}
