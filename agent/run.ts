import { Agent } from './agent.ts'
import type { Config } from './config/types.ts'
import { onSignals } from './process/signals.ts'
import { SystemdNotifier, takeSystemdEnvironment } from './process/systemd-notify.ts'
import { createLogger } from './telemetry/log.ts'
import { LogFeed } from './telemetry/log-feed.ts'

const STATUS_MS = 10_000

/**
 * Runs one agent until it is told to stop. SIGTERM and SIGINT make it leave in order, SIGHUP reloads the configuration.
 * Resolves with the exit code of the process: 0 after an orderly stop, 1 if the agent could not start or had to give up.
 */
export async function runAgent(config: Config, options: { reload: () => Config }): Promise<number> {
  const logFeed = new LogFeed()
  const log = createLogger({ level: config.log.level, format: config.log.format, feed: logFeed })
  const notifier = new SystemdNotifier(takeSystemdEnvironment(), { logger: log })
  let exitCode = 0
  let finish = () => {}
  const finished = new Promise<void>((resolve) => {
    finish = resolve
  })
  const reload = async () => {
    await notifier.reloading()
    try {
      return await agent.reload(options.reload())
    } finally {
      await notifier.ready(agent.statusLine())
    }
  }
  const agent: Agent = new Agent(config, {
    log,
    logFeed,
    onFatal: () => {
      exitCode = 1
      finish()
    },
    onLeave: finish,
    onReload: reload,
  })
  const onBug = (error: unknown) => {
    log.fatal({ err: error }, 'unexpected error; the agent ends, so that a restart finds a sound state')
    exitCode = 1
    finish()
  }
  process.on('uncaughtException', onBug)
  const releases = [
    // Without this Node would open a debugger to every user of the host. People send this signal to Consul to see its metrics.
    onSignals(['SIGUSR1'], () => log.info('SIGUSR1 does nothing; metrics are at /metrics')),
    onSignals(['SIGHUP'], () => {
      reload().catch((error: Error) => log.error(`the configuration was not reloaded: ${error.message}`))
    }),
    onSignals(['SIGTERM', 'SIGINT'], (signal) => {
      log.info({ signal }, 'stopping')
      finish()
    }),
  ]
  let statusTimer: NodeJS.Timeout | undefined
  try {
    await agent.start()
    await notifier.ready(agent.statusLine())
    notifier.startWatchdog(() => agent.readiness?.alive() ?? false)
    statusTimer = setInterval(() => void notifier.status(agent.statusLine()), STATUS_MS)
    await finished
  } catch (error) {
    exitCode = 1
    log.fatal((error as Error).message)
    log.debug({ err: error }, 'where the start failed')
  }
  clearInterval(statusTimer)
  await notifier.stopping()
  await agent.stop()
  await notifier.stop()
  process.off('uncaughtException', onBug)
  for (const release of releases) release()
  return exitCode
}
