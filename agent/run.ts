import type { Logger } from 'pino'
import { systemClock } from '../runtime/clock.ts'
import { coarseTimers } from '../runtime/coarse-timers.ts'
import { pause, pauseBy } from '../runtime/wait.ts'
import { Agent } from './agent.ts'
import { undoEarlyStart } from './cluster/joining/early-start.ts'
import { AddressFollower } from './cluster/own-address/follower.ts'
import type { AppliedSettings } from './cluster/settings/node-settings.ts'
import type { Config } from './config/types.ts'
import { lackingFindings } from './findings/rules/own-address.ts'
import { noteFailure } from './process/last-failure.ts'
import { onSignals } from './process/signals.ts'
import { SystemdNotifier, takeSystemdEnvironment } from './process/systemd-notify.ts'
import { createLogger } from './telemetry/log.ts'
import { LogFeed } from './telemetry/log-feed.ts'

const STATUS_MS = 10_000
const LOOK_MS = 1000
/** After this wait for its address the agent tells systemd that it has started, so that it holds up no boot and no upgrade. */
const QUIET_WAIT_MS = 20_000

/**
 * Runs one agent until it is told to stop. SIGTERM and SIGINT make it leave in order, SIGHUP reloads the configuration.
 * Resolves with the exit code of the process: 0 after an orderly stop, 1 if the agent could not start or had to give up.
 */
export function runAgent(config: Config, options: { reload: () => Config }): Promise<number> {
  return new AgentProcess(config, options.reload).run()
}

/** The process around the agent. Every part is built with the host's address, so a new address takes a new `Agent`. */
class AgentProcess {
  readonly #load: () => Config
  readonly #logFeed = new LogFeed()
  readonly #log: Logger
  readonly #notifier: SystemdNotifier
  readonly #ending = new AbortController()
  /** What flags, variables and the file said when they were last read. */
  #own: Config
  /** Null while the process waits for its address. */
  #running: { readonly agent: Agent; readonly address: AddressFollower } | null = null
  #exitCode = 0
  #isSignalled = false

  constructor(own: Config, load: () => Config) {
    this.#own = own
    this.#load = load
    this.#log = createLogger({ level: own.log.level, format: own.log.format, feed: this.#logFeed })
    this.#notifier = new SystemdNotifier(takeSystemdEnvironment(), { logger: this.#log })
  }

  async run(): Promise<number> {
    const release = this.#handleSignals()
    try {
      await undoEarlyStart(this.#own, this.#log)
      while (!this.#ending.signal.aborted) {
        const address = await this.#awaitAddress()
        if (address !== null) await this.#serve(address)
      }
    } catch (error) {
      this.#exitCode = 1
      this.#log.fatal((error as Error).message)
      this.#log.debug({ err: error }, 'where the start failed')
    }
    if (this.#isSignalled) await this.#running?.agent.handOverAtStop((ms) => this.#notifier.extendTimeout(ms))
    await this.#notifier.stopping()
    await this.#stopAgent()
    await this.#notifier.stop()
    release()
    return this.#exitCode
  }

  /** Waits until the host has the address of the mesh, or a successor. Null if the process ends or has reloaded meanwhile. */
  async #awaitAddress(): Promise<AddressFollower | null> {
    const [own, { signal }, { now }] = [this.#own, this.#ending, systemClock]
    const address = await AddressFollower.open(own, { log: this.#log, now })
    const quietUntil = now() + QUIET_WAIT_MS
    let [logged, reported] = ['', '']
    while (!(await address.mayStart())) {
      const status = `the agent waits for ${address.record?.ip}`
      const [found] = lackingFindings(await address.survey(), false)
      const line = found === undefined ? logged : `${status}: ${found.seen}. ${found.remedy}`
      if (line !== logged) this.#log.warn(line)
      logged = line
      if (now() >= quietUntil && reported !== line) await this.#ready(line)
      if (now() >= quietUntil) reported = line
      await pause(LOOK_MS, signal)
      if (signal.aborted || own !== this.#own) return address.flush().then(() => null)
    }
    return address
  }

  /** Runs an agent until the process ends, or stops it when the address has moved. */
  async #serve(address: AddressFollower): Promise<void> {
    const { signal } = this.#ending
    const agent = new Agent(address.config(this.#own), {
      log: this.#log,
      logFeed: this.#logFeed,
      address,
      onFatal: (error) => {
        void noteFailure(this.#own.dataDir, error)
        this.#end(1)
      },
      onLeave: () => this.#end(0),
      onReload: () => this.#reload(),
    })
    this.#running = { agent, address }
    await agent.start()
    await this.#ready(agent.statusLine())
    let told = ''
    const statusTimer = setInterval(() => {
      const line = agent.statusLine()
      // Each message costs a process.
      if (line !== told) void this.#notifier.status(line)
      told = line
    }, STATUS_MS)
    try {
      while (!signal.aborted && !(await address.look())) await pauseBy(coarseTimers, LOOK_MS, signal)
    } finally {
      clearInterval(statusTimer)
    }
    if (!signal.aborted) await this.#stopAgent()
  }

  async #stopAgent(): Promise<void> {
    const running = this.#running
    this.#running = null
    await running?.agent.stop()
    await running?.address.flush()
  }

  async #ready(status: string): Promise<void> {
    await this.#notifier.ready(status)
    this.#notifier.startWatchdog(() => this.#running?.agent.readiness?.alive() ?? true)
  }

  async #reload(): Promise<AppliedSettings> {
    const running = this.#running
    if (running === null) {
      this.#own = this.#load()
      return { changed: [], needsRestart: [] }
    }
    await this.#notifier.reloading()
    try {
      this.#own = this.#load()
      return await running.agent.reload(running.address.config(this.#own))
    } finally {
      await this.#notifier.ready(running.agent.statusLine())
    }
  }

  #end(exitCode: number): void {
    this.#exitCode ||= exitCode
    this.#ending.abort()
  }

  /** Returns the function that ends the handling. */
  #handleSignals(): () => void {
    const log = this.#log
    const onBug = (error: unknown): void => {
      log.fatal({ err: error }, 'unexpected error; the agent ends, so that a restart finds a sound state')
      this.#end(1)
    }
    process.on('uncaughtException', onBug)
    const releases = [
      () => void process.off('uncaughtException', onBug),
      // Without this Node would open a debugger to every user of the host. People send this signal to Consul to see its metrics.
      onSignals(['SIGUSR1'], (signal) =>
        log.info({ signal }, 'SIGUSR1 does nothing; metrics are at /metrics'),
      ),
      onSignals(['SIGHUP'], (signal) => {
        this.#reload().catch((error: Error) =>
          log.error({ signal }, `the configuration was not reloaded: ${error.message}`),
        )
      }),
      onSignals(['SIGTERM', 'SIGINT'], (signal) => {
        log.info({ signal }, 'stopping')
        this.#isSignalled = true
        this.#end(0)
      }),
    ]
    return () => {
      for (const release of releases) release()
    }
  }
}
