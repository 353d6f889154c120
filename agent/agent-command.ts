import type { Command } from 'commander'
import { newCommand } from './cli/client-command.ts'
import { addConfigOptions, type ConfigOptions, configLoader } from './cli/config-options.ts'
import type { CliIo } from './cli/io.ts'
import type { CommandEntry } from './cli/overview.ts'

/** How long a timer or socket left behind may keep the process alive after the agent has stopped. */
const LINGER_MS = 3000

/** `constellation agent`: the daemon. */
export const AGENT_COMMAND: CommandEntry = {
  group: 'Get started',
  summary: 'Run the agent of this host',
  build: agentCommand,
}

function agentCommand(io: CliIo): Command {
  const command = newCommand(
    'agent',
    'Run the agent of this host until SIGTERM or SIGINT. SIGHUP reloads the configuration.',
    [
      'constellation agent --config /etc/constellation/constellation.yaml',
      'constellation agent --data-dir /tmp/c1',
      'constellation agent --mesh 10.0.0.2:7946 --join 10.0.0.1:7946 --cluster-key-file cluster.key',
    ],
  ).option('--config <file>', 'YAML configuration (env CONSTELLATION_CONFIG)')
  return addConfigOptions(command).action(async (options: ConfigOptions) => {
    const fromEnv = io.env.CONSTELLATION_CONFIG
    const file = options.config ?? (fromEnv === undefined || fromEnv === '' ? null : fromEnv)
    const load = await configLoader(options, file, io)
    const config = load()
    if (io.env.CONSTELLATION_PARENT_PIPE === '1') stopWithParent(io)
    const { runAgent } = await import('./run.ts')
    io.exitCode = await runAgent(config, { reload: load })
    setTimeout(() => process.exit(io.exitCode), LINGER_MS).unref()
  })
}

/**
 * Stops this agent when the process that started it ends. That process holds the other end of standard input, which closes
 * however it ends. The agent then stops as gracefully as after a signal.
 */
function stopWithParent(io: CliIo): void {
  let stopped = false
  const stop = (): void => {
    if (!stopped) process.kill(process.pid, 'SIGTERM')
    stopped = true
  }
  io.stdin.on('end', stop).on('error', stop).resume()
  if ('unref' in io.stdin && typeof io.stdin.unref === 'function') io.stdin.unref()
}
