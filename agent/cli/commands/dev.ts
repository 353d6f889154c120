import { type Command, Option } from 'commander'
import { ENDING_SIGNALS, onSignals } from '../../process/signals.ts'
import { wholeNumber } from '../argument-values.ts'
import { newCommand } from '../client-command.ts'
import type { CliIo } from '../io.ts'

/** Under npm one Ctrl-C arrives twice: from the terminal, and passed on by npm. */
const SAME_SIGNAL_MS = 500

interface DevFlags {
  readonly nodes?: number
  readonly dataDir?: string
  readonly httpPort: number
  readonly logLevel: string
  readonly demo?: boolean
}

/** `constellation dev`: a cluster of several agents on this machine, for trying things out. */
export function devCommand(io: CliIo): Command {
  return newCommand('dev', 'Run a cluster of agents on loopback until Ctrl-C, each in its own process.', [
    'constellation dev',
    'constellation dev --demo',
    'constellation dev --nodes 5 --http-port 18500',
    'constellation dev --data-dir ./cluster --log-level info',
  ])
    .option('--nodes <n>', 'how many nodes (default: 3, or as many as the folder holds)', wholeNumber(1, 100))
    .option('--demo', 'run a small web service on each node, behind Traefik if it is on the PATH')
    .option('--data-dir <folder>', 'keep state and logs here (default: a temporary folder)')
    .option(
      '--http-port <port>',
      'HTTP port of n1. The port of each further node is 10 higher. Mesh and DNS ports move along',
      wholeNumber(1, 65535),
      8500,
    )
    .addOption(
      new Option('--log-level <level>', 'lowest severity in the log files of the nodes')
        .choices(['fatal', 'error', 'warn', 'info', 'debug', 'trace'])
        .default('warn'),
    )
    .action(async (flags: DevFlags) => {
      const { runDev } = await import('../dev/cluster.ts')
      const { ownProgram } = await import('../dev/node-process.ts')
      const { invocationOf } = await import('../dev/invocation.ts')
      const stop = new AbortController()
      const kill = new AbortController()
      let firstMs: number | undefined
      // A second Ctrl-C ends the wait.
      const release = onSignals(ENDING_SIGNALS, () => {
        firstMs ??= performance.now()
        stop.abort()
        if (performance.now() - firstMs > SAME_SIGNAL_MS) kill.abort()
      })
      try {
        io.exitCode = await runDev(
          {
            nodes: flags.nodes ?? null,
            dataDir: flags.dataDir ?? null,
            httpPort: flags.httpPort,
            logLevel: flags.logLevel,
            demo: flags.demo ?? false,
          },
          {
            program: ownProgram(),
            invocation: invocationOf(ownProgram(), process),
            print: (lines) => io.print(lines),
            stop: stop.signal,
            kill: kill.signal,
          },
        )
      } finally {
        release()
      }
    })
}
