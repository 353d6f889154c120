import type { Logger } from 'pino'
import type { Registry } from 'prom-client'
import { systemClock, type Timer, type Timers } from '../../runtime/clock.ts'
import type { CheckStatus, LocalCatalog, ServiceInstance } from '../catalog/types.ts'
import { AliasCheck, type AliasSource } from './alias-check.ts'
import { CheckState } from './check-state.ts'
import { DefinitionStore } from './definition-store.ts'
import { PolledCheck } from './polled-check.ts'
import { ProbeQueue, type ProbeQueueOptions } from './probe-queue.ts'
import { type Probe, type ProberOptions, systemProbe } from './probes/prober.ts'
import { type KeptResult, ResultStore } from './result-store.ts'
import { createRunnerMetrics, type RunnerMetrics } from './runner-metrics.ts'
import { TtlCheck } from './ttl-check.ts'
import type { CheckDefinition, HealthRunner } from './types.ts'

interface CheckRunnerOptions extends ProberOptions {
  /** Holds `checks.json` and `check-results.json`. */
  readonly dataDir: string
  /** Bounds of concurrent probes. */
  readonly queue?: ProbeQueueOptions
}

/** `timers`, `random` (in [0, 1)) and `probe` default to the machine's. */
interface CheckRunnerCollaborators {
  readonly local: LocalCatalog
  /** Read by alias checks. */
  readonly catalog: AliasSource
  readonly log: Logger
  readonly metrics?: Registry
  /** Shared with the catalog, whose record starts with the results of the last run. Default: a separate store. */
  readonly results?: ResultStore
  /** Whether a check of the last run runs again. If not, its service keeps the last result. Default: all do. */
  readonly mayResume?: (definition: CheckDefinition, service: ServiceInstance | undefined) => boolean
  readonly timers?: Timers
  readonly random?: () => number
  readonly probe?: Probe
}

/** Reports to ttl checks cause a write of the results at most this often. */
const KEEP_MS = 1_000

/** A running check: its newest result, and what produces the results. */
interface Entry {
  readonly state: CheckState
  readonly driver: PolledCheck | TtlCheck | AliasCheck
}

/**
 * Runs the checks of this node as Consul's agent does.
 *
 * A registered check gets a driver: `PolledCheck` for those that ask a target, `TtlCheck` for those that a program reports to,
 * `AliasCheck` for those that follow another service. At every interval a polled check waits for a place in the queue
 * (`probe-queue.ts`), and a prober asks its target once (`probes/`, one file per kind). Thresholds decide whether the result
 * counts. `CheckState` holds the newest result and writes it to this node's catalog record, from where it is gossiped. Runs of
 * one check never overlap, and one that hangs ends with its timeout and delays no other.
 */
export class CheckRunner implements HealthRunner {
  readonly #local: LocalCatalog
  readonly #catalog: AliasSource
  readonly #log: Logger
  readonly #timers: Timers
  readonly #random: () => number
  readonly #probe: Probe
  readonly #queue: ProbeQueue
  readonly #store: DefinitionStore
  readonly #results: ResultStore
  readonly #mayResume: NonNullable<CheckRunnerCollaborators['mayResume']>
  readonly #metrics: RunnerMetrics
  readonly #entries = new Map<string, Entry>()
  /** Ids of the checks whose last result is lost, until they begin. Those that `mayResume` drops begin when they are put again. */
  readonly #lost = new Set<string>()
  #mask = (_definition: CheckDefinition, said: string): string => said
  #starting: Promise<void> | null = null
  #started = false
  #keepTimer: Timer | null = null
  #keptAtMs = Number.NEGATIVE_INFINITY

  constructor(options: CheckRunnerOptions, collaborators: CheckRunnerCollaborators) {
    const { local, catalog, log } = collaborators
    this.#local = local
    this.#catalog = catalog
    this.#log = log
    this.#timers = collaborators.timers ?? systemClock
    this.#random = collaborators.random ?? Math.random
    this.#probe = collaborators.probe ?? systemProbe(options)
    this.#queue = new ProbeQueue(options.queue ?? {}, { timers: this.#timers })
    this.#store = new DefinitionStore(options, { log })
    this.#results = collaborators.results ?? new ResultStore(options, { log })
    this.#mayResume = collaborators.mayResume ?? (() => true)
    this.#metrics = createRunnerMetrics(collaborators.metrics, this.#queue)
  }

  /**
   * Loads the definitions of the last run and starts the checks. They keep their old status until their first result, so that a
   * restart of the agent causes no flapping. Checks of a service that is gone are dropped.
   * @throws HealthError `HLT_FILE_DAMAGED`, `HLT_FILE_FAILED`
   */
  start(): Promise<void> {
    this.#starting ??= this.#start()
    return this.#starting
  }

  /** Ends every probe and timer, and waits until definitions and results are on disk. Later results are dropped. */
  async stop(): Promise<void> {
    if (this.#starting === null) return
    await this.#starting.catch(() => undefined)
    const wasStarted = this.#started
    this.#started = false
    this.#keepTimer?.cancel()
    this.#keepTimer = null
    const results = this.#currentResults()
    for (const entry of this.#entries.values()) halt(entry)
    this.#entries.clear()
    await this.flush().catch(() => undefined)
    if (wasStarted) {
      await this.#results.close(results).catch((error: unknown) => {
        this.#log.warn({ err: error }, 'the results of the checks are not on disk')
      })
    }
    this.#starting = null
  }

  /**
   * Adds or replaces a check and runs it at once. Its service must already be in the catalog. A replaced check keeps its last
   * status until the new definition has a result.
   */
  put(definition: CheckDefinition): void {
    const previous = this.#entries.get(definition.id)
    if (previous !== undefined) halt(previous)
    if (previous?.state.isResultLost) this.#lost.add(definition.id)
    const entry = this.#entry(definition)
    this.#entries.set(definition.id, entry)
    if (!this.#started) return
    this.#save()
    // The initial status counts until the first result, even after a restart of the agent.
    this.#saveResults()
    this.#begin(entry)
  }

  remove(id: string): boolean {
    const entry = this.#entries.get(id)
    if (entry === undefined) return false
    halt(entry)
    this.#entries.delete(id)
    this.#local.removeCheck(id)
    if (this.#started) this.#save()
    return true
  }

  /** Lets `mask` take the secrets out of what the target of a check says, before that is kept or shown. Call it before `start`. */
  maskWith(mask: (definition: CheckDefinition, said: string) => string): void {
    this.#mask = mask
  }

  definitions(): readonly CheckDefinition[] {
    return [...this.#entries.values()].map(({ state }) => state.definition)
  }

  /** The checks that have had no result since they were put, or since the agent started. */
  withoutResult(): readonly CheckDefinition[] {
    return [...this.#entries.values()].flatMap(({ state }) => (state.hasResult ? [] : [state.definition]))
  }

  report(id: string, status: CheckStatus, output: string): 'ok' | 'unknown' | 'not-ttl' {
    const entry = this.#entries.get(id)
    if (entry === undefined) return 'unknown'
    if (!(entry.driver instanceof TtlCheck)) return 'not-ttl'
    entry.driver.report(status, output, this.#started)
    return 'ok'
  }

  output(id: string): string | undefined {
    return this.#entries.get(id)?.state.output
  }

  /** Resolves when every change so far is on disk. @throws HealthError `HLT_FILE_FAILED`. */
  flush(): Promise<void> {
    return this.#store.flush()
  }

  async #start(): Promise<void> {
    await this.#results.load()
    const saved = await this.#store.load().catch((error: unknown) => {
      this.#starting = null
      throw error
    })
    const { services } = this.#local.record()
    const before = this.#entries.size
    let dropped = 0
    for (const definition of saved) {
      if (this.#results.isLost(definition.id)) this.#lost.add(definition.id)
      // It was registered while the file was being read, so it is newer than the file.
      if (this.#entries.has(definition.id)) continue
      if (definition.serviceId !== '' && !services.has(definition.serviceId)) {
        this.#log.warn(
          { check: definition.id, service: definition.serviceId },
          'dropped a check: its service is gone',
        )
        this.#local.removeCheck(definition.id)
        dropped += 1
        continue
      }
      if (!this.#mayResume(definition, services.get(definition.serviceId))) {
        dropped += 1
        continue
      }
      this.#entries.set(definition.id, this.#entry(definition, this.#results.restMs(definition.id)))
    }
    this.#started = true
    if (before > 0 || dropped > 0) this.#save()
    for (const entry of this.#entries.values()) this.#begin(entry)
  }

  #begin({ state, driver }: Entry): void {
    // After a whole TTL without a report, the check has expired whatever its lost result was.
    const hasExpired = driver instanceof TtlCheck && driver.restMs === 0
    state.begin(this.#lost.delete(state.definition.id) && !hasExpired)
    driver.start()
  }

  /** @param restMs for how long the last report of a ttl check is still valid after a restart; undefined if unknown */
  #entry(definition: CheckDefinition, restMs?: number): Entry {
    const known = this.#local.record().checks.get(definition.id)
    const same = known?.serviceId === definition.serviceId && known.type === definition.kind.type
    const state = new CheckState(
      definition,
      same ? known : { status: definition.initialStatus, output: '' },
      {
        local: this.#local,
        log: this.#log,
        timers: this.#timers,
        onStatus: () => this.#saveResults(),
        onCriticalTooLong: (check) => this.#deregister(check),
      },
    )
    return { state, driver: this.#driver(state, same ? known.output : '', restMs) }
  }

  #driver(state: CheckState, reported: string, restMs?: number): Entry['driver'] {
    const { kind } = state.definition
    switch (kind.type) {
      case 'ttl':
        return new TtlCheck(
          { ttlMs: kind.ttlMs, reported, ...(restMs === undefined ? {} : { restMs }) },
          { state, timers: this.#timers, onReport: () => this.#keepSoon() },
        )
      case 'alias':
        return new AliasCheck(kind, { state, catalog: this.#catalog, self: this.#local.record().name })
      default:
        return new PolledCheck(kind, state, {
          timers: this.#timers,
          random: this.#random,
          queue: this.#queue,
          probe: this.#probe,
          log: this.#log,
          mask: (said) => this.#mask(state.definition, said),
          onRun: (type, status) => this.#metrics.runs.inc({ type, status }),
        })
    }
  }

  /** Removes a service, with all its checks, after one of them has been critical for as long as its registration allows. */
  #deregister({ id, serviceId, deregisterAfterMs }: CheckDefinition): void {
    this.#log.warn(
      { service: serviceId, check: id, afterMs: deregisterAfterMs },
      'deregistered a critical service',
    )
    for (const [other, entry] of this.#entries) {
      if (entry.state.definition.serviceId !== serviceId) continue
      halt(entry)
      this.#entries.delete(other)
    }
    this.#local.removeService(serviceId)
    this.#metrics.deregistered.inc()
    this.#save()
  }

  #currentResults(): readonly KeptResult[] {
    return [...this.#entries.values()].map(({ state, driver }) => ({
      id: state.definition.id,
      status: state.status,
      output: state.output,
      ...(driver instanceof TtlCheck ? { validMs: driver.restMs } : {}),
      ...(state.isResultLost && { isLost: true }),
    }))
  }

  #saveResults(): void {
    this.#results.save(() => this.#currentResults())
  }

  /** Saves the results, at most once per `KEEP_MS`. The first save does not wait, because the process may end before. */
  #keepSoon(): void {
    if (this.#keepTimer !== null) return
    const waitMs = this.#keptAtMs + KEEP_MS - this.#timers.now()
    if (waitMs <= 0) this.#keep()
    else this.#keepTimer = this.#timers.after(waitMs, () => this.#keep())
  }

  #keep(): void {
    this.#keepTimer = null
    this.#keptAtMs = this.#timers.now()
    this.#results.refresh(() => this.#currentResults())
  }

  #save(): void {
    this.#store.save(this.definitions())
  }
}

function halt({ state, driver }: Entry): void {
  driver.stop()
  state.end()
}
