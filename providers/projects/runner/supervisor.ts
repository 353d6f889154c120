import { messageOf } from '../../../runtime/errors.ts'
import { Loop } from '../../../runtime/loop.ts'
import { SerialQueue } from '../../../runtime/serial-queue.ts'
import { readLabels } from '../../docker/labels/labels.ts'
import { mountedBy } from '../record.ts'
import type { CopyReport } from '../report.ts'
import type { ProjectContainer } from './containers.ts'
import type { Site } from './copy-context.ts'
import { endOf, restartPauseMs, restarts, troubleOf } from './decisions.ts'
import { isPassing, NoData } from './errors.ts'
import type { Tracked } from './saved-state.ts'

/** What a report says about a copy. */
export type Condition = Pick<CopyReport, 'state' | 'text'>

interface KeeperListeners {
  /** `condition` may have changed. */
  readonly onChange: () => void
  /** Containers that should run do not exist any more. */
  readonly onLoss: (ids: readonly string[]) => void
}

/** The recent past of one container, on the clock of the timers. */
interface History {
  /** Since when it runs; null if the keeper has not watched it run, so that its end may be the engine's or the host's. */
  upSinceMs: number | null
  /** Restarts in a row. */
  attempts: number
  notBeforeMs: number
  /** Since when it is not well; null while it is. */
  troubledSinceMs: number | null
  wasWell: boolean
  /** It was last seen unhealthy, and its labels ask for a restart then. The restarter only stops it. */
  asksForRestart: boolean
  /** The engine has confirmed since its own start that somebody has stopped the container. */
  isStopConfirmed: boolean
  /** Why its last start has failed. */
  refusal: Condition | null
}

const LOOK_MS = { well: 2_000, troubled: 500 }
/** A container that stays up for this long starts again with the shortest pause, as in Docker. */
const RECOVERED_MS = 10_000
const CRASHES_SICK = 3
/** Shorter trouble is not worth a write to the replicated state, such as one restart. */
const PATIENCE_MS = 5_000
const WELL: Condition = { state: 'ready', text: '' }
const GRAVITY: readonly Condition['state'][] = ['no-data', 'sick', 'working', 'ready']

/**
 * Does the work of a restart policy for the containers that should run: after a crash, a restart of the engine and a reboot. It
 * needs no quorum, and goes on while an update pulls images or waits.
 */
export class Keeper {
  /** Of the kept containers; null until it is known. */
  condition: Condition | null = null
  readonly #site: Site
  readonly #listeners: KeeperListeners
  readonly #loop: Loop
  /** A step during a restart would take the stops for crashes. */
  readonly #turns = new SerialQueue()
  readonly #histories = new Map<string, History>()
  /** Null when the engine must be asked again. */
  #seen: readonly ProjectContainer[] | null = null
  #changes = 0
  #awaySinceMs: number | null = null

  constructor(site: Site, listeners: KeeperListeners) {
    this.#site = site
    this.#listeners = listeners
    const { timers } = site.with
    this.#loop = new Loop(
      { retryMs: LOOK_MS.well },
      {
        timers,
        step: (signal) => this.#turns.run(() => this.#step(signal)),
        failed: (error) => this.#failed(error),
      },
    )
  }

  start(): void {
    this.#loop.start()
  }

  stop(): Promise<void> {
    return this.#loop.stop()
  }

  /** Call it when the containers may have changed. */
  wake(): void {
    this.#seen = null
    this.#changes++
    this.#loop.wake()
  }

  /** Call it when containers may have been stopped from outside. Whatever has ended is then started again. */
  forgetRuns(): void {
    this.#histories.clear()
    this.wake()
  }

  /** Stops containers, and has them started as after a reboot. If the agent dies in between, its next run starts them. @throws DockerError */
  restart(containers: readonly ProjectContainer[], signal: AbortSignal): Promise<void> {
    return this.#turns.run(async () => {
      signal.throwIfAborted()
      for (const { id } of containers) this.#histories.delete(id)
      await this.#site.memory.track(containers, { isStopped: false, isFinished: false })
      await this.#site.interrupt(containers, signal).finally(() => this.wake())
    })
  }

  /** How often in a row a container has ended or failed to start. */
  crashesOf(id: string): number {
    return this.#histories.get(id)?.attempts ?? 0
  }

  async #step(signal: AbortSignal): Promise<number> {
    const site = this.#site
    const kept = Object.keys(site.memory.now.containers).filter((id) => site.tracked({ id })?.isKept)
    for (const id of this.#histories.keys()) if (!kept.includes(id)) this.#histories.delete(id)
    if (kept.length === 0) return this.#found([], Number.POSITIVE_INFINITY)
    const changes = this.#changes
    const isKnown = kept.every((id) => this.#seen?.some((each) => each.id === id))
    const all = (isKnown ? this.#seen : null) ?? (await site.containers.list(signal))
    if (changes === this.#changes) this.#seen = all
    this.#awaySinceMs = null
    const containers = all.filter(({ id }) => kept.includes(id))
    const lost = kept.filter((id) => site.tracked({ id })?.isKept && !all.some((each) => each.id === id))
    if (lost.length > 0) this.#listeners.onLoss(lost)
    const { fence } = site.with
    const standing = containers.some((each) => site.needsLease(each)) ? fence.standing(site.name) : 'may-run'
    if (standing !== 'may-run') this.#histories.clear()
    if (standing === 'unknown') return LOOK_MS.well
    if (standing === 'must-stop')
      return this.#found([{ state: 'working', text: fence.note(site.name) }], LOOK_MS.well)
    const conditions: Condition[] = []
    for (const container of containers) {
      const condition = await this.#keep(container, containers, signal)
      // The first of equal conditions is reported, and a stopped database explains why the services that use it are sick.
      if (site.tracked(container)?.isStopped) conditions.unshift(condition)
      else conditions.push(condition)
    }
    const isCalm = this.#histories.values().every(({ troubledSinceMs }) => troubledSinceMs === null)
    return this.#found(conditions, isCalm ? LOOK_MS.well : LOOK_MS.troubled)
  }

  async #keep(
    container: ProjectContainer,
    kept: readonly ProjectContainer[],
    signal: AbortSignal,
  ): Promise<Condition> {
    const site = this.#site
    const { timers, traffic } = site.with
    const tracked = site.tracked(container)
    if (!tracked?.isKept) return WELL
    const history = this.#historyOf(container.id)
    if (container.isUp) {
      history.upSinceMs ??= timers.now()
      history.isStopConfirmed = false
      if (tracked.isStopped) await site.memory.track([container], { isStopped: false })
      history.asksForRestart =
        container.health?.status === 'unhealthy' && readLabels(container).restart !== null
      if (timers.now() - history.upSinceMs >= RECOVERED_MS) history.attempts = 0
      // The namespace that it has joined has ended with the earlier run of its owner.
      const isNewer = (other: ProjectContainer) =>
        Date.parse(other.startedAt) > Date.parse(container.startedAt)
      if (kept.some((other) => container.joins.includes(other.id) && other.isUp && isNewer(other))) {
        await site.containers.stop(container, null, signal)
        history.upSinceMs = null
        this.wake()
      }
    } else if (!tracked.isFinished) await this.#revive(container, tracked, kept, signal)
    const isFinished = site.tracked(container)?.isFinished === true
    const isLooping = history.attempts >= CRASHES_SICK && !isFinished
    const trouble = troubleOf(container, isFinished, traffic.problemOf(container.id))
    if (trouble === null && !isLooping) {
      Object.assign(history, { troubledSinceMs: null, wasWell: true })
      return WELL
    }
    history.troubledSinceMs ??= timers.now()
    if (history.refusal !== null) return history.refusal
    const troubledMs = timers.now() - history.troubledSinceMs
    if (isLooping) return { state: 'sick', text: `"${container.service}" keeps ending; see its log` }
    if (troubledMs < PATIENCE_MS) return WELL
    if (site.tracked(container)?.isStopped) {
      const ways = `\`docker start ${container.name}\` or \`constellation projects start ${site.name}\``
      return {
        state: 'sick',
        text: `"${container.service}" was stopped through Docker, and stays so until ${ways}`,
      }
    }
    const isStarting = !history.wasWell && !isFinished && container.health?.status !== 'unhealthy'
    const state = isStarting && troubledMs < site.limitMsOf(container) ? 'working' : 'sick'
    return { state, text: `"${container.service}" ${site.versions.redact(trouble ?? '')}` }
  }

  async #revive(
    container: ProjectContainer,
    tracked: Tracked,
    kept: readonly ProjectContainer[],
    signal: AbortSignal,
  ) {
    const site = this.#site
    const { timers, log } = site.with
    const history = this.#historyOf(container.id)
    const endedMs = timers.now()
    if ((await this.#staysStopped(container, tracked, signal)) || !site.tracked(container)?.isKept) return
    if (history.upSinceMs !== null) {
      history.upSinceMs = null
      if (!history.asksForRestart && !restarts(container, tracked.restart, history.attempts))
        return site.memory.track([container], { isFinished: true })
      history.notBeforeMs = endedMs + restartPauseMs(history.attempts++)
      const level = history.attempts <= CRASHES_SICK ? 'warn' : 'debug'
      log[level]({ project: site.name }, `"${container.name}" ${endOf(container)}, and is started again`)
    }
    const waitedMs = timers.now() - (history.troubledSinceMs ?? timers.now())
    const isBlocked = waitedMs < site.project.healthyWithinMs && !this.#hasDependencies(tracked, kept)
    if (isBlocked || timers.now() < history.notBeforeMs) return
    try {
      await this.#prepare(tracked, signal)
      await site.start(container, signal, () => site.tracked(container)?.isKept === true)
      Object.assign(history, { upSinceMs: timers.now(), wasWell: false, refusal: null })
    } catch (error) {
      signal.throwIfAborted()
      const text = `"${container.service}" cannot start: ${site.versions.redact(messageOf(error))}`
      const state = isPassing(error) ? 'working' : 'sick'
      history.refusal = error instanceof NoData ? { state: 'no-data', text: error.message } : { state, text }
      history.notBeforeMs = timers.now() + restartPauseMs(history.attempts++)
    }
    this.wake()
  }

  /**
   * Whether somebody has stopped a container on purpose, as backup programs do. An engine that shuts down stops its containers in the
   * same way. So a stop counts only during that run of the engine. It is stored with the name of the run, because
   * health checks push its event out of the engine's short memory within seconds.
   */
  async #staysStopped(
    container: ProjectContainer,
    { isStopped = false, stoppedIn }: Tracked,
    signal: AbortSignal,
  ): Promise<boolean> {
    const site = this.#site
    const history = this.#historyOf(container.id)
    if (isStopped && history.isStopConfirmed) return true
    // The guard and the restarter of this agent stop containers too.
    const mayBeStopped =
      isStopped || (history.upSinceMs !== null && !history.asksForRestart && !site.needsLease(container))
    if (!mayBeStopped) return false
    const engineRun = await site.containers.engineRun(signal)
    const run = engineRun && `${engineRun} ${container.startedAt}`
    const isStored = isStopped && run !== null && run === stoppedIn
    history.isStopConfirmed = isStored || (await site.containers.wasStoppedByOthers(container, signal))
    const isNews = history.isStopConfirmed ? !isStored : isStopped
    if (history.isStopConfirmed) Object.assign(history, { upSinceMs: null, attempts: 0 })
    // An update may have removed the container meanwhile.
    if (isNews && site.tracked(container)?.isKept)
      await site.memory.track([container], { isStopped: history.isStopConfirmed, stoppedIn: run })
    return history.isStopConfirmed
  }

  /** Checks the data and the sources, and writes the secrets again, which a reboot or a restart of the agent has removed. */
  async #prepare({ version: number }: Tracked, signal: AbortSignal): Promise<void> {
    const site = this.#site
    const known = site.project.versions.find((each) => each.number === number)
    const version = known ?? site.version(site.assignment?.version ?? 0)
    await site.openData(version, signal)
    for (const source of mountedBy([version])) await site.with.mounts.require(source)
    // A container that mounts no secret starts without Compose. For any other the engine says what is missing.
    await site.versions
      .open(version, signal)
      .catch((err) => site.with.log.debug({ err }, 'cannot write secrets'))
  }

  #hasDependencies({ after }: Tracked, kept: readonly ProjectContainer[]): boolean {
    return after.every(({ service, mustBeReady }) =>
      kept
        .filter((other) => other.service === service && !this.#site.tracked(other)?.isFinished)
        .every(({ isUp, health }) => isUp && (!mustBeReady || (health?.status ?? 'healthy') === 'healthy')),
    )
  }

  #historyOf(id: string): History {
    const blank = {
      upSinceMs: null,
      attempts: 0,
      notBeforeMs: 0,
      troubledSinceMs: null,
      wasWell: false,
      asksForRestart: false,
      isStopConfirmed: false,
      refusal: null,
    }
    const history = this.#histories.get(id) ?? blank
    this.#histories.set(id, history)
    return history
  }

  #found(conditions: readonly Condition[], nextMs: number): number {
    const [worst = WELL] = conditions.toSorted((a, b) => GRAVITY.indexOf(a.state) - GRAVITY.indexOf(b.state))
    const isNews = worst.state !== this.condition?.state || worst.text !== this.condition.text
    this.condition = worst
    if (isNews) this.#listeners.onChange()
    return nextMs
  }

  #failed(error: unknown): void {
    const nowMs = this.#site.with.timers.now()
    this.#histories.clear()
    this.#seen = null
    this.#awaySinceMs ??= nowMs
    if (nowMs - this.#awaySinceMs >= 2 * PATIENCE_MS)
      this.#found([{ state: 'sick', text: messageOf(error) }], 0)
  }
}
