import type { Logger } from 'pino'
import { backoffMs } from '../../../runtime/backoff.ts'
import type { Timer, Timers } from '../../../runtime/clock.ts'
import { formatGoDuration } from '../../../runtime/duration.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { within } from '../../../runtime/wait.ts'
import type { ContainerEngine } from '../engine/types.ts'
import type { RestartWish } from '../labels/labels.ts'
import type { DockerMetrics } from '../metrics.ts'
import type { ContainerFate, DockerSource } from '../source.ts'
import { stopMs } from '../stops.ts'

/** Limits restarts in the whole cluster. */
export interface RestartBrake {
  /**
   * Asks for one restart of a copy of a service. Answers null if it is allowed, else the reason why not. Rejects if the
   * cluster cannot decide now; then there must be no restart either.
   */
  ask(service: string, signal: AbortSignal): Promise<string | null>
}

/** Events about restarts. */
type RestartEvent = 'container-restarted' | 'container-restart-failed' | 'container-restart-held'

/** What the restarter works with. */
interface RestarterCollaborators {
  readonly source: Pick<DockerSource, 'fates' | 'standing' | 'onChange'>
  readonly engine: Pick<ContainerEngine, 'restart' | 'stop'>
  readonly brake: RestartBrake
  readonly timers: Timers
  readonly log: Logger
  readonly metrics: Pick<DockerMetrics, 'restarted'>
  readonly onEvent: (event: RestartEvent, data: Readonly<Record<string, unknown>>) => void
}

interface History {
  /** Times of its restarts within the window of its label, on the clock of the timers. */
  times: number[]
  /** The cluster is not asked before this time. */
  notBeforeMs: number
  /** The last logged reason why it is not restarted. */
  said: string | null
}

/**
 * Pause after the first restart; it doubles with each one within the window. Longer than the brake's pause for a service.
 */
const BACKOFF = { firstMs: 40_000, maxMs: 300_000 }
/** How long to wait after the cluster refused a restart. */
const BRAKE_MS = 10_000
/** How long a container that ends slowly keeps the others waiting. */
const TURN_MS = 120_000
/** After a restart the source may still show the old run for this long. */
const SETTLE_MS = 5_000

/**
 * Restarts containers whose labels ask for it when their HEALTHCHECK reports them unhealthy. Restarts of one container have
 * a growing pause and a budget per window, and the whole cluster must allow each of them. Restarts one container at a time.
 * A container that is starting, has ended or has been asked to end is left to the engine and its own restart policy.
 */
export class DockerRestarter {
  readonly #ownContainer: string
  readonly #with: RestarterCollaborators
  readonly #histories = new Map<string, History>()
  #abort: AbortController | null = null
  #busy: Promise<void> | null = null
  #timer: Timer | null = null
  #unsubscribe = () => {}

  /** @param options.ownContainer id of the agent's container, or its beginning; empty if it runs in none */
  constructor(options: { readonly ownContainer: string }, collaborators: RestarterCollaborators) {
    this.#ownContainer = options.ownContainer
    this.#with = collaborators
  }

  async start(): Promise<void> {
    if (this.#abort !== null) return
    this.#abort = new AbortController()
    this.#unsubscribe = this.#with.source.onChange(() => this.#consider())
    this.#consider()
  }

  async stop(): Promise<void> {
    this.#unsubscribe()
    this.#abort?.abort()
    this.#timer?.cancel()
    this.#timer = null
    await this.#busy
    this.#abort = null
  }

  #consider(): void {
    const signal = this.#abort?.signal
    if (signal === undefined || signal.aborted || this.#busy !== null) return
    this.#timer?.cancel()
    this.#timer = null
    const { source, timers, log } = this.#with
    this.#forget()
    if (!source.standing.connected) return
    const now = timers.now()
    let nextMs = Number.POSITIVE_INFINITY
    for (const fate of source.fates()) {
      const wish = this.#wishOf(fate)
      if (wish === null) continue
      const history = this.#history(fate, wish, now)
      const atMs = Math.max(history.notBeforeMs, allowedAt(history.times, wish))
      if (history.times.length >= wish.max) {
        const window = formatGoDuration(wish.windowMs)
        this.#hold(fate, history, `it was restarted ${wish.max} times within ${window}`)
      }
      if (atMs > now) {
        nextMs = Math.min(nextMs, atMs)
        continue
      }
      this.#busy = this.#attempt(fate, history, signal)
        .catch((error: unknown) => log.error({ err: error }, 'a container could not be restarted'))
        .finally(() => {
          this.#busy = null
          this.#consider()
        })
      return
    }
    if (Number.isFinite(nextMs)) this.#timer = timers.after(nextMs - now, () => this.#consider())
  }

  /** What its label asks for; null if the container must not be restarted now, whatever its history. */
  #wishOf({ translation, instance, stopping }: ContainerFate): RestartWish | null {
    const { container, restart } = translation
    const isSick = container.state === 'running' && container.health?.status === 'unhealthy'
    if (!isSick || stopping || instance === null) return null
    if (this.#ownContainer !== '' && container.id.startsWith(this.#ownContainer)) return null
    return restart
  }

  #history({ translation }: ContainerFate, { windowMs }: RestartWish, now: number): History {
    const { id } = translation.container
    const known = this.#histories.get(id) ?? { times: [], notBeforeMs: 0, said: null }
    known.times = known.times.filter((time) => time > now - windowMs)
    this.#histories.set(id, known)
    return known
  }

  async #attempt(fate: ContainerFate, history: History, signal: AbortSignal): Promise<void> {
    const { brake, source, timers } = this.#with
    const { container, service } = fate.translation
    const refusal = await brake.ask(service?.name ?? '', signal).catch((error: unknown) => {
      return `the cluster cannot commit now: ${messageOf(error)}`
    })
    if (signal.aborted) return
    if (refusal !== null) {
      history.notBeforeMs = timers.now() + BRAKE_MS
      this.#hold(fate, history, refusal)
      return
    }
    // The container may have recovered or gone while the cluster decided.
    const latest = source.fates().find(({ translation }) => translation.container.id === container.id)
    if (latest === undefined || this.#wishOf(latest) === null || !source.standing.connected) return
    history.times.push(timers.now())
    history.said = null
    history.notBeforeMs = Number.POSITIVE_INFINITY
    const restarted = this.#restart(fate, history, signal).finally(() => {
      history.notBeforeMs = timers.now() + SETTLE_MS
      this.#consider()
    })
    await within(timers, TURN_MS, restarted, () => {})
  }

  async #restart(fate: ContainerFate, history: History, signal: AbortSignal): Promise<void> {
    const { engine, log, metrics, onEvent } = this.#with
    const { container, restart } = fate.translation
    const data = { ...about(fate), attempt: history.times.length, of: restart?.max ?? 0 }
    try {
      // The runner of a project starts it again, unless it has replaced it or lost the lease meanwhile.
      if ('constellation.project' in container.labels)
        await engine.stop(container.id, null, signal, stopMs(container))
      else await engine.restart(container.id, signal, stopMs(container))
      metrics.restarted('done')
      log.warn(data, `restarted the unhealthy container ${container.name}`)
      onEvent('container-restarted', { ...data, health: container.health?.output ?? '' })
    } catch (error) {
      if (signal.aborted) return
      const reason = messageOf(error)
      metrics.restarted('failed')
      log.warn({ ...data, err: error }, `the unhealthy container ${container.name} could not be restarted`)
      onEvent('container-restart-failed', { ...data, reason })
    }
  }

  /** Logs why the container is not restarted, once for each reason. */
  #hold(fate: ContainerFate, history: History, reason: string): void {
    if (history.said === reason) return
    history.said = reason
    const { name } = fate.translation.container
    this.#with.metrics.restarted('held')
    this.#with.log.warn(about(fate), `the unhealthy container ${name} is not restarted: ${reason}`)
    this.#with.onEvent('container-restart-held', { ...about(fate), reason })
  }

  #forget(): void {
    const there = new Set(this.#with.source.fates().map(({ translation }) => translation.container.id))
    for (const id of this.#histories.keys()) if (!there.has(id)) this.#histories.delete(id)
  }
}

/**
 * When a container may be restarted next, according to its own history.
 * @param times of its restarts within the window, in order
 */
export function allowedAt(times: readonly number[], { max, windowMs }: RestartWish): number {
  const last = times.at(-1)
  if (last === undefined) return 0
  const oldest = times.length >= max ? (times[times.length - max] ?? last) : Number.NEGATIVE_INFINITY
  return Math.max(last + backoffMs(BACKOFF, times.length - 1), oldest + windowMs)
}

function about({ translation, instance }: ContainerFate): Readonly<Record<string, unknown>> {
  return { container: translation.container.name, service: translation.service?.name ?? null, instance }
}
