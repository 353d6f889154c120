import { PROJECT_TIMING } from '../../../../../providers/guard/timing.ts'
import { epochOf, isPooled } from '../../../../../providers/projects/model/pooled.ts'
import type { Assignment, Project } from '../../../../../providers/projects/model/project.ts'
import { versionOf } from '../../../../../providers/projects/model/record.ts'
import type { CopyReport, Fitness } from '../../../../../providers/projects/model/report.ts'
import { numbersToPrepare } from '../../../../../providers/projects/runner/task.ts'
import { isCheckedFirst } from '../../../../../providers/projects/schedule/fitness.ts'
import { VOLUME } from '../model.ts'
import type { Condition } from '../model-host.ts'
import type { StandbyModel } from './model.ts'
import { ModelKeeper, placesAt, volumeOf } from './model-keeper.ts'
import type { ModelVolume, Writes } from './model-pool.ts'
import type { ModelSickness } from './sickness.ts'

/** `frozen`: its agent stands still, while its containers and its guard go on. */
export type HostCondition = Condition | 'frozen'

const JOINING_MS = 20_000
const CHECK_MS = 10_000

/**
 * A host with its runner and its guard. It follows `runner/task.ts`, `fencing.ts` and `supervisor.ts`. A version with `unpullable` in
 * the name of its bundle cannot be prepared, and one with `unhealthy` writes for a moment and fails.
 */
export class StandbyHost {
  readonly name: string
  readonly keeper: ModelKeeper
  condition: HostCondition = 'up'
  conditionSinceMs = -60_000
  isCordoned = false
  /** What it says in gossip from the beginning of an orderly shutdown until its next boot. */
  shutdown: 'busy' | 'done' | null = null
  nodeMeta: Readonly<Record<string, string>> = {}
  /** False from a power cut of all hosts until gossip hears of it again. */
  isMember = true
  /**
   * `full`: it cannot receive data. `offline`: it cannot pull. `guardless`: it takes no lease. `sick`: what it runs is unhealthy.
   * `blocked`: no container starts, and its checks find that. `crashing`: containers write for a moment and fail, and no check finds that.
   */
  fault: 'full' | 'offline' | 'guardless' | 'sick' | 'blocked' | 'crashing' | null = null
  /** With `guardless`: it reports that its guard is only slow. */
  isSlow = false
  sickness: ModelSickness | null = null
  /** Tells whether a version fails on some data, after it has written to them. */
  failsOn = (_data: Writes): boolean => false
  /** The last record that it has heard of. */
  project: Project | null = null
  running: number | null = null
  mounted: ModelVolume | null = null
  /** The containers have the label of the gate. */
  isGated = false
  starts = 0
  isLeaseWaived = false
  /** When its lease was last confirmed; null once the guard has no deadline. */
  renewedAtMs: number | null = null
  readonly #model: StandbyModel
  #assignment: Assignment | undefined
  #isFenced = false
  #isShutDown = false
  /** The version whose containers the supervisor starts again. */
  #kept: number | null = null
  #state: CopyReport['state'] = 'ready'
  #prepared: readonly number[] = []
  #places: CopyReport['places'] = {}
  #lacksData = false
  #dueMs = 0
  #fitness: Fitness | undefined
  #checkAtMs = 0
  #failsToStart = false
  #bootedAtMs = -Infinity

  constructor(name: string, model: StandbyModel) {
    this.name = name
    this.#model = model
    this.keeper = new ModelKeeper(this, model)
  }

  get nowMs(): number {
    return this.#model.nowMs
  }

  get isReachable(): boolean {
    return this.condition === 'up' || this.condition === 'astray'
  }

  /** Whether it can read and write the replicated state. */
  get isConnected(): boolean {
    return this.condition === 'up' && this.#model.hasQuorum
  }

  get isGuarded(): boolean {
    return this.#assignment?.isGuarded === true && this.#assignment.version !== null
  }

  get mayRun(): boolean {
    return this.renewedAtMs !== null && this.nowMs - this.renewedAtMs < PROJECT_TIMING.validMs
  }

  get claims(): boolean {
    if (this.sickness !== null) return this.mayRun && this.sickness.report.stage !== 'released'
    return this.isGuarded || (this.#isFenced && this.mayRun)
  }

  get isLeaseRequired(): boolean {
    return this.#isFenced || (this.isGuarded && !this.isLeaseWaived && !this.#assignment?.mayRunUnguarded)
  }

  get report(): CopyReport | undefined {
    if (this.#assignment === undefined) return undefined
    const health = this.running === null ? 'working' : this.fault === 'sick' ? 'sick' : 'ready'
    const state = this.#lacksData
      ? 'no-data'
      : this.#state === 'ready' && this.#kept !== null
        ? health
        : this.#state
    return {
      project: 'shop',
      node: this.name,
      generation: this.#assignment.generation,
      state,
      text: state,
      running: this.running,
      prepared: this.#prepared,
      ...(this.isSlow && this.fault === 'guardless' && { isGuardStarting: true }),
      ...(this.#fitness && { fitness: this.#fitness }),
      ...(this.sickness && { sickness: this.sickness.report }),
      data: [VOLUME],
      places: this.#places,
      downMs: null,
    }
  }

  hear(project: Project | null): void {
    if (project === this.project) return
    const before = this.#assignment
    this.project = project
    this.#assignment = project?.assignments.find(({ node }) => node === this.name)
    if (project !== null) this.keeper.take(project)
    const isAsked =
      this.#assignment?.role === 'spare' && project?.wanted === 'running' && project.current !== null
    this.#fitness = isAsked ? (this.#fitness ?? { version: null, obstacle: null }) : undefined
    // As in `taskOf`, the version counts too: two hosts that were apart may have used the same generation.
    if (this.#assignment?.generation === before?.generation && this.#assignment?.version === before?.version)
      return
    this.isLeaseWaived = false
    this.#lacksData = false
    this.#isFenced ||= this.isLeaseRequired
    this.#prepared = this.#prepared.filter((number) => this.#assignment?.prepare.includes(number))
    this.#state = 'working'
    this.#takeTime()
  }

  /** It follows `Runner.shutDown`. */
  stopForShutdown(): void {
    this.#isShutDown = true
    this.#stop()
  }

  /** Forgets what a power cut takes away. */
  reset(): void {
    if (this.condition === 'off') [this.shutdown, this.#isShutDown] = [null, false]
    this.keeper.shutdownMark = this.#model.pools.get(this.name)?.shutdown
    this.#stop()
    this.renewedAtMs = null
    this.#bootedAtMs = this.nowMs
    for (const pool of this.keeper.pools.values()) pool.confirmed = null
  }

  /** `projects start --without-quorum`. */
  waiveLease(): void {
    if (!this.isGuarded || this.mayRun || this.running !== null) return
    this.isLeaseWaived = true
    this.#isFenced = false
  }

  work(): void {
    // The containers ignore the stop signal, and so write for as long as they can.
    if (this.renewedAtMs !== null && this.nowMs - this.renewedAtMs >= PROJECT_TIMING.killMs) {
      this.#stop()
      this.renewedAtMs = null
    }
    const { project } = this
    if (project === null || !(this.isReachable || this.condition === 'cut')) return
    if (this.sickness?.step(this, project)) this.#stop()
    if (this.sickness !== null) return
    if (this.isGuarded && this.mayRun) [this.#isFenced, this.isLeaseWaived] = [true, false]
    if (this.#isFenced && this.renewedAtMs === null) this.#stop()
    this.keeper.work(project)
    if (this.#isShutDown) return
    if (this.#state === 'working' && this.nowMs >= this.#dueMs) this.#state = this.#perform(project)
    if (this.running === null && this.#kept !== null) this.#start(project, this.#kept)
    if (this.#fitness !== undefined && this.#state !== 'working') this.#check(project, this.#fitness)
  }

  /** It follows `runner/fitness`. */
  #check({ current: version, move }: Project, known: Fitness): void {
    const id = move?.to === this.name && isCheckedFirst(move) ? move.id : undefined
    const isNew = known.version !== version || (id !== undefined && id !== known.move)
    if (!isNew && this.nowMs < this.#checkAtMs) return
    this.#checkAtMs = this.nowMs + CHECK_MS
    this.#fitness = {
      version,
      obstacle: this.fault === 'blocked' ? 'port 80 is in use' : null,
      ...(id && { move: id }),
    }
  }

  #perform(project: Project): CopyReport['state'] {
    const { version = null, beside } = this.#assignment ?? {}
    const is = (number: number, word: string): boolean =>
      versionOf(project, number)?.bundle.includes(word) === true
    const needed = this.#assignment ? numbersToPrepare(project, this.#assignment) : []
    const fetched = needed.filter(
      (number) => this.#prepared.includes(number) || !(is(number, 'unpullable') || this.fault === 'offline'),
    )
    this.#prepared = [...new Set([...this.#prepared, ...fetched])]
    if (!this.isGuarded) this.#isFenced = false
    if (version === null) {
      this.#stop()
      this.#places = {}
    } else {
      if (!fetched.includes(version)) return 'failed'
      if (this.isGuarded && !this.isLeaseWaived && !this.mayRun) return 'working'
      if (beside && this.running === version) this.keeper.open(project, beside.version)
      const isGated = this.#assignment?.holdsAnswers === true
      if (this.running !== version || this.isGated !== isGated) {
        if (this.fault === 'blocked') return 'failed'
        this.#start(project, version, isGated)
        this.#takeTime()
        return 'working'
      }
      if (is(version, 'unhealthy') || (this.#failsToStart && this.#kept !== version)) {
        this.#stop()
        return 'failed'
      }
    }
    this.#kept = version
    return fetched.length < needed.length ? 'failed' : 'ready'
  }

  #start(project: Project, version: number, isGated = this.isGated): void {
    if ((this.isLeaseRequired && !this.mayRun) || !this.#isStillHolder(project)) return
    this.keeper.shutdownMark = undefined
    this.keeper.shutDownEpoch = null
    if (this.isLeaseRequired && this.#model.pools.get(this.name)?.shutdown) return
    const volume = this.keeper.open(project, version)
    if (version === this.#assignment?.version) this.#lacksData = volume === null
    if (volume === null) return
    this.#places = placesAt(volumeOf(project))
    this.#failsToStart = this.fault === 'crashing' || this.failsOn(volume.data)
    this.mounted = volume
    this.isGated = isGated
    this.running = version
    // An update stops the old containers for good. The scheduler asks for them again if the new ones fail.
    if (this.#kept !== version) this.#kept = null
    this.starts++
  }

  #isStillHolder(project: Project): boolean {
    if (!isPooled(project)) return true
    const latest = this.#model.project ?? project
    if (this.isLeaseRequired)
      return (
        this.isConnected &&
        latest.standby?.pool === project.standby.pool &&
        epochOf(latest) === epochOf(project)
      )
    if (project.standby.node === null) return true
    const standby = this.#model.host(project.standby.node)
    if (!this.isReachable || !standby.isReachable) return this.nowMs - this.#bootedAtMs >= JOINING_MS
    return standby.keeper.poolOf(project).newestEpoch <= epochOf(project)
  }

  #stop(): void {
    this.running = null
    this.mounted = null
  }

  #takeTime(): void {
    this.#dueMs = this.nowMs + this.#model.random() * 3000
  }
}
