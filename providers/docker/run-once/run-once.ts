import type { Logger } from 'pino'
import { backoffMs } from '../../../runtime/backoff.ts'
import type { Timer, Timers } from '../../../runtime/clock.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { compareText } from '../../../runtime/text.ts'
import type { Container } from '../engine/container.ts'
import type { ContainerEngine } from '../engine/types.ts'
import { DockerError, type DockerErrorCode } from '../errors.ts'
import type { DockerMetrics } from '../metrics.ts'
import type { ContainerFate, DockerSource } from '../source.ts'
import { stopMs } from '../stops.ts'
import {
  decideRunOnce,
  type RunOnceCandidate,
  type RunOnceDecision,
  type RunOnceStep,
} from './run-once-decision.ts'

/** The leases of services that run once in the cluster, by name of the service. */
export interface RunOnceLeases {
  /** Whether this node knows which leases it holds. */
  readonly known: boolean
  /** Announces the services for which this host could run a copy. */
  claim(services: ReadonlySet<string>): void
  /** Services whose lease this node holds and may act on. */
  held(): readonly string[]
  /** False while the guard does not know the containers of a service yet. True if this host can have no guard. */
  mayStart(service: string): boolean
  /** Name of the node that holds the lease, as far as is known. */
  holder(service: string): string | null
  /** False if this node must give up the lease, even if no other host can take it. */
  mayKeep(service: string): boolean
  /** Whether another host could run it. */
  othersCan(service: string): boolean
  /** Gives the lease back. No copy may run here any more. */
  release(service: string): void
  onChange(listener: () => void): () => void
}

/** Events about containers that run once in the cluster. */
type RunOnceEvent = 'run-once-started' | 'run-once-stopped' | 'run-once-failed'

/** What the runner works with. */
interface RunOnceCollaborators {
  readonly source: Pick<DockerSource, 'fates' | 'standing' | 'onChange'>
  readonly engine: Pick<ContainerEngine, 'start' | 'stop'>
  readonly leases: RunOnceLeases
  readonly timers: Timers
  readonly log: Logger
  readonly metrics: Pick<DockerMetrics, 'ranOnce'>
  readonly onEvent: (event: RunOnceEvent, data: Readonly<Record<string, unknown>>) => void
}

/** The state of one service on this host. */
interface ServiceState {
  isHolder: boolean
  hasRun: boolean
  /** Since when a copy has been running here, or null. */
  upSinceMs: number | null
  downSinceMs: number
  failure: string | null
  /** The container that was started, or found running, since this host holds the lease. */
  current: string | null
  /** Failures in a row. Each makes this host stand back for longer. */
  failures: number
  restUntilMs: number
  /** Failed stops in a row. */
  stopFailures: number
  retryAtMs: number
  /** The step under way, and the means to abort it. */
  busy: { readonly step: RunOnceStep; readonly abort: AbortController } | null
  note: string
}

/** Grace of a stop without the lease. Nobody else gets the lease before such a stop has ended. */
const FENCED_GRACE_SECONDS = 10
/** How long an agent that has just started waits to learn whether it holds the leases of the running copies. */
const NEW_MS = 10_000
const REST = { firstMs: 10_000, maxMs: 300_000 }
/** Earlier failures are forgotten once a copy has run for this long. */
const GOOD_MS = 600_000
const STOP_RETRY = { firstMs: 1_000, maxMs: 30_000 }
/** How long a stopping agent waits for its containers to end. The engine finishes the stops without it. */
const LEAVE_MS_MAX = 6_000
/**
 * Containers that are still running then get the short grace of a host without the lease. This is how long the agent
 * waits for the engine to receive that.
 */
const FENCE_MS_MAX = 1_000
/** After these errors the engine may already have done what it was asked to do, or may still do it. */
const UNKNOWN_OUTCOMES: ReadonlySet<DockerErrorCode> = new Set(['DKR_TIMEOUT', 'DKR_UNREACHABLE'])
/** Restarts by the engine before another host gets its turn. */
const ENGINE_RESTARTS_MAX = 3

/**
 * Keeps one copy running in the cluster of each service whose containers have the label for it. Starts the copy of this host
 * while it holds the lease of the service, and stops a copy that runs without the lease.
 */
export class DockerRunOnce {
  readonly #ownContainer: string
  readonly #with: RunOnceCollaborators
  readonly #standings = new Map<string, ServiceState>()
  /** Containers that were stopped, with the start time of the run that was ended. The source may still show that run. */
  readonly #stopped = new Map<string, string>()
  /**
   * Containers that were started, or may have been, with their start time before that. The source may still show them
   * stopped.
   */
  readonly #started = new Map<string, string>()
  readonly #work = new Set<Promise<void>>()
  #running = false
  #leaving: { readonly done: () => void; readonly isLate: boolean } | null = null
  #stopping: Promise<void> | null = null
  #startedMs = 0
  #timer: Timer | null = null
  #unsubscribe: (() => void)[] = []

  /** @param options.ownContainer id of the agent's container, or its beginning; empty if it runs in none */
  constructor(options: { readonly ownContainer: string }, collaborators: RunOnceCollaborators) {
    this.#ownContainer = options.ownContainer
    this.#with = collaborators
  }

  async start(): Promise<void> {
    if (this.#running) return
    const { source, leases, timers } = this.#with
    this.#running = true
    this.#startedMs = timers.now()
    this.#unsubscribe = [source.onChange(() => this.#consider()), leases.onChange(() => this.#consider())]
    this.#consider()
  }

  /**
   * Stops the copies that run here and gives their leases back. A copy that has not ended after six seconds keeps its lease
   * until the lease expires, and gets no more time than that.
   */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop().finally(() => {
      this.#stopping = null
    })
    return this.#stopping
  }

  /** Ends the work of this object, and leaves copies and leases as they are. */
  async detach(): Promise<void> {
    this.#running = false
    for (const unsubscribe of this.#unsubscribe) unsubscribe()
    this.#timer?.cancel()
    for (const { busy } of this.#standings.values()) busy?.abort.abort()
    await Promise.all(this.#work)
    this.#standings.clear()
    this.#leaving = null
  }

  /** The state of the service on this host and the reason for it, in words; null if this host has no copy. */
  note(service: string): string | null {
    return this.#standings.get(service)?.note ?? null
  }

  async #stop(): Promise<void> {
    if (!this.#running) return
    const isDone = await this.#leave(LEAVE_MS_MAX, false)
    if (!isDone) await this.#leave(FENCE_MS_MAX, true)
    await this.detach()
  }

  /** Stops everything. Answers false if that took too long. */
  async #leave(msMax: number, isLate: boolean): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const timeout = this.#with.timers.after(msMax, () => resolve(false))
    this.#leaving = { done: () => resolve(true), isLate }
    this.#consider()
    const isDone = await promise
    timeout.cancel()
    return isDone
  }

  /** Whether this host may act as the holder of the service's lease. */
  #holds(service: string): boolean {
    return this.#leaving?.isLate !== true && this.#with.leases.held().includes(service)
  }

  #consider(): void {
    if (!this.#running) return
    const { leases, timers } = this.#with
    this.#timer?.cancel()
    this.#timer = null
    const now = timers.now()
    const services = this.#services()
    const claims = new Set<string>()
    const newForMs = this.#startedMs + NEW_MS - now
    let nextMs = leases.known || newForMs <= 0 ? Number.POSITIVE_INFINITY : newForMs
    let isIdle = true
    for (const [service, fates] of services) {
      const standing = this.#standingOf(service)
      const decision = this.#decide(service, fates, standing, now)
      const { step, againInMs } = decision
      standing.note = decision.note
      if (decision.claims) claims.add(service)
      if (againInMs !== null) nextMs = Math.min(nextMs, againInMs)
      if (step.kind !== 'none' || standing.busy !== null) isIdle = false
      if (standing.busy !== null) this.#cutShort(standing.busy, service)
      else if (standing.retryAtMs > now && step.kind === 'stop')
        nextMs = Math.min(nextMs, standing.retryAtMs - now)
      else if (step.kind === 'release') this.#release(service, standing, step.failed, decision.note)
      else if (step.kind !== 'none' && !isUnderWay(step, standing, fates))
        this.#begin(service, standing, step, decision.note)
    }
    leases.claim(claims)
    this.#forget(services)
    if (Number.isFinite(nextMs)) this.#timer = timers.after(nextMs, () => this.#consider())
    if (isIdle) this.#leaving?.done()
  }

  /** Containers of this host by service. Includes services whose lease this host holds without having a container. */
  #services(): Map<string, ContainerFate[]> {
    const services = new Map<string, ContainerFate[]>()
    for (const service of this.#with.leases.held()) services.set(service, [])
    for (const [service, { busy }] of this.#standings) if (busy !== null) services.set(service, [])
    for (const fate of this.#with.source.fates()) {
      const { runOnce } = fate.translation
      if (runOnce === null) continue
      const known = services.get(runOnce)
      if (known === undefined) services.set(runOnce, [fate])
      else known.push(fate)
    }
    return services
  }

  #standingOf(service: string): ServiceState {
    const known = this.#standings.get(service)
    if (known !== undefined) return known
    const standing: ServiceState = {
      isHolder: false,
      hasRun: false,
      upSinceMs: null,
      downSinceMs: Number.NEGATIVE_INFINITY,
      failure: null,
      current: null,
      failures: 0,
      restUntilMs: Number.NEGATIVE_INFINITY,
      stopFailures: 0,
      retryAtMs: Number.NEGATIVE_INFINITY,
      busy: null,
      note: '',
    }
    this.#standings.set(service, standing)
    return standing
  }

  #decide(
    service: string,
    fates: readonly ContainerFate[],
    standing: ServiceState,
    now: number,
  ): RunOnceDecision {
    const { leases, source } = this.#with
    const holds = this.#holds(service)
    if (holds !== standing.isHolder) {
      Object.assign(standing, { isHolder: holds, hasRun: false, failure: null, current: null })
      // Time is short without the lease, so earlier failed stops no longer cause a pause.
      if (!holds) Object.assign(standing, { stopFailures: 0, retryAtMs: Number.NEGATIVE_INFINITY })
    }
    const candidates = this.#candidates(fates, standing)
    const up = candidates.find(({ state }) => state === 'up')
    if (up !== undefined) {
      standing.upSinceMs ??= now
      if (holds) Object.assign(standing, { hasRun: true, current: up.id })
    } else if (standing.upSinceMs !== null) {
      if (now - standing.upSinceMs >= GOOD_MS) standing.failures = 0
      Object.assign(standing, { upSinceMs: null, downSinceMs: now })
    }
    return decideRunOnce({
      candidates,
      engineUp: source.standing.connected,
      holds,
      mayStart: leases.mayStart(service),
      holder: leases.holder(service),
      isNew: !leases.known && now - this.#startedMs < NEW_MS,
      mayKeep: leases.mayKeep(service),
      othersCan: leases.othersCan(service),
      leaving: this.#leaving !== null,
      failure: standing.failure,
      hasRun: standing.hasRun,
      downForMs: now - standing.downSinceMs,
      restsForMs: standing.restUntilMs - now,
    })
  }

  /** The current container first, then those that have been running longest, then by name. */
  #candidates(fates: readonly ContainerFate[], { current }: ServiceState): RunOnceCandidate[] {
    const rank = ({ translation }: ContainerFate) => Number(translation.container.id !== current)
    return fates
      .toSorted((a, b) => {
        const [one, other] = [a.translation.container, b.translation.container]
        return (
          rank(a) - rank(b) ||
          compareText(one.startedAt, other.startedAt) ||
          compareText(one.name, other.name)
        )
      })
      .map(({ translation: { container, restart } }) => {
        const { id, name, health, restartCount } = container
        const isOwn = this.#ownContainer !== '' && id.startsWith(this.#ownContainer)
        const state = isOwn ? 'gone' : this.#stateOf(container)
        const isLooping = container.state === 'restarting' && restartCount >= ENGINE_RESTARTS_MAX
        const sick = isLooping
          ? `the engine restarted it ${restartCount} times`
          : health?.status === 'unhealthy' && restart === null
            ? 'its HEALTHCHECK calls it unhealthy'
            : null
        return { id, name, state, sick }
      })
  }

  /** The state that the source shows, unless that is older than the last start or stop by this class. */
  #stateOf({ id, state, startedAt }: Container): RunOnceCandidate['state'] {
    const seen = STATES[state]
    if (seen === 'up' && this.#stopped.get(id) === startedAt) return 'down'
    if (seen === 'down' && this.#started.get(id) === startedAt) return 'up'
    return seen
  }

  /** Aborts a start, or a stop with full grace, when the lease is lost. */
  #cutShort({ step, abort }: NonNullable<ServiceState['busy']>, service: string): void {
    const needsLease = step.kind === 'start' || (step.kind === 'stop' && !step.fenced)
    if (needsLease && !this.#holds(service)) abort.abort()
  }

  #release(service: string, standing: ServiceState, failed: boolean, note: string): void {
    const { leases, timers, log, onEvent } = this.#with
    leases.release(service)
    // The result may change the claims, and may be the last thing for which a stopping agent waits.
    queueMicrotask(() => this.#consider())
    if (!failed) return
    const restMs = backoffMs(REST, standing.failures)
    standing.failures += 1
    standing.restUntilMs = timers.now() + restMs
    const data = { service, reason: note, restMs }
    log.warn(data, `the copy of ${service} that runs once failed here: ${note}`)
    onEvent('run-once-failed', data)
  }

  #begin(
    service: string,
    standing: ServiceState,
    step: Extract<RunOnceStep, { kind: 'start' | 'stop' }>,
    note: string,
  ): void {
    const abort = new AbortController()
    standing.busy = { step, abort }
    const work = this.#perform(service, standing, step, note, abort.signal)
      .catch((error: unknown) =>
        this.#with.log.error({ err: error }, 'a container that runs once was not seen to'),
      )
      .finally(() => {
        this.#work.delete(work)
        standing.busy = null
        this.#consider()
      })
    this.#work.add(work)
  }

  async #perform(
    service: string,
    standing: ServiceState,
    step: Extract<RunOnceStep, { kind: 'start' | 'stop' }>,
    note: string,
    signal: AbortSignal,
  ): Promise<void> {
    const { source, engine, timers, log, metrics, onEvent } = this.#with
    const fate = source.fates().find(({ translation }) => translation.container.id === step.id)
    if (fate === undefined) return
    const { container } = fate.translation
    const data = { container: container.name, service, reason: note }
    try {
      if (step.kind === 'start') {
        this.#stopped.delete(container.id)
        await engine.start(container.id, signal)
        this.#started.set(container.id, container.startedAt)
        Object.assign(standing, { hasRun: true, current: container.id, downSinceMs: timers.now() })
      } else {
        await engine.stop(
          container.id,
          step.fenced ? fencedGrace(container.stopTimeoutSeconds) : null,
          signal,
          step.fenced ? 0 : stopMs(container),
        )
        this.#started.delete(container.id)
        this.#stopped.set(container.id, container.startedAt)
        Object.assign(standing, { stopFailures: 0, retryAtMs: Number.NEGATIVE_INFINITY })
        // A container that was stopped on purpose has not failed and may be started again.
        if (step.failed) standing.failure = note
        else standing.hasRun = false
      }
      metrics.ranOnce(step.kind, 'done')
      log.info(data, `container ${container.name}: ${note}`)
      onEvent(step.kind === 'start' ? 'run-once-started' : 'run-once-stopped', data)
    } catch (error) {
      const isUnknown = signal.aborted || (error instanceof DockerError && UNKNOWN_OUTCOMES.has(error.code))
      if (step.kind === 'start' && isUnknown) this.#started.set(container.id, container.startedAt)
      if (signal.aborted) return
      const reason = messageOf(error)
      metrics.ranOnce(step.kind, 'failed')
      log.warn({ ...data, err: error }, `container ${container.name} could not be made to ${step.kind}`)
      if (step.kind === 'start') {
        standing.failure = `${container.name} could not be started: ${reason}`
        return
      }
      standing.retryAtMs = timers.now() + backoffMs(STOP_RETRY, standing.stopFailures)
      standing.stopFailures += 1
      if (standing.stopFailures === 1) {
        onEvent('run-once-failed', { ...data, reason: `it could not be stopped: ${reason}` })
      }
    }
  }

  #forget(services: ReadonlyMap<string, unknown>): void {
    const now = this.#with.timers.now()
    for (const [service, { restUntilMs }] of this.#standings) {
      if (!services.has(service) && restUntilMs <= now) this.#standings.delete(service)
    }
    const there = new Set(this.#with.source.fates().map(({ translation }) => translation.container.id))
    for (const times of [this.#stopped, this.#started])
      for (const id of times.keys()) if (!there.has(id)) times.delete(id)
  }
}

/**
 * True for a stop whose request failed but whose signal arrived. Many programs take a second signal as the order to end at
 * once. A stop without the lease is repeated all the same, because the copy must end in time.
 */
function isUnderWay(
  step: RunOnceStep,
  { stopFailures }: ServiceState,
  fates: readonly ContainerFate[],
): boolean {
  if (step.kind !== 'stop' || step.fenced || stopFailures === 0) return false
  return fates.some(({ translation, stopping }) => stopping && translation.container.id === step.id)
}

const STATES = {
  created: 'down',
  exited: 'down',
  running: 'up',
  paused: 'up',
  restarting: 'up',
  // A state added by a newer engine. One stop too many is better than two running copies.
  unknown: 'up',
  removing: 'gone',
  dead: 'gone',
} as const

/** Grace in seconds for a container that runs without the lease: the shorter of its own grace and the time left. */
export function fencedGrace(stopTimeoutSeconds: number | null): number {
  const own =
    stopTimeoutSeconds === null || stopTimeoutSeconds < 0 ? FENCED_GRACE_SECONDS : stopTimeoutSeconds
  return Math.min(own, FENCED_GRACE_SECONDS)
}
