import type { Logger } from 'pino'
import { backoffMs } from '../../runtime/backoff.ts'
import type { Timers } from '../../runtime/clock.ts'
import { messageOf } from '../../runtime/errors.ts'
import { Listeners } from '../../runtime/listeners.ts'
import { Loop } from '../../runtime/loop.ts'
import { overloadClause } from '../../runtime/overload.ts'
import { Patience } from '../../runtime/patience.ts'
import { isTimeout } from '../docker/errors.ts'
import type { DockerSource } from '../docker/source.ts'
import type { GuardContainers } from './containers.ts'
import { type DeadlineFolder, SILENT_MS } from './deadlines.ts'
import { GuardError } from './errors.ts'
import { LEASE_LABEL } from './files.ts'
import type { RunningContainer } from './overdue.ts'

interface GuardCollaborators {
  readonly deadlines: DeadlineFolder
  readonly containers: Pick<GuardContainers, 'names' | 'name' | 'start' | 'isBusy' | 'remove'>
  readonly source: Pick<DockerSource, 'fates' | 'standing' | 'onChange'>
  readonly timers: Timers
  readonly log: Logger
}

const LISTEN_MS = 250
/** The deadlines are written this often even if none moves, which mends a damaged file. */
const WRITE_MS = 1_000
/** How long a guard that was started usually gets for its first heartbeat. */
const START_MS = 12_000
/** How long copies run on without a guard while it is replaced. The agent still stops them if it loses their lease. */
const LOST_MS = 30_000
/** The guard stays this long after its last use, since an update gives a lease back and takes it again. */
const LINGER_MS = 10_000
const RETRY = { firstMs: 1_000, maxMs: 60_000 }
const REMOVE_MS_MAX = 2_000

/** Keeps one guard running on this host while something needs it, and none otherwise. */
export class Guard {
  readonly deadlines: DeadlineFolder
  readonly #with: GuardCollaborators
  readonly #listeners = new Listeners()
  readonly #users = new Set<string>()
  /** The files and the container each have a loop, so that a slow engine delays no deadline. */
  readonly #files: Loop
  readonly #container: Loop
  readonly #patience: Patience
  #problem: string | null = null
  #isLate = false
  #failures = 0
  #retryAtMs = Number.NEGATIVE_INFINITY
  /** The container was started, and its first heartbeat is awaited. */
  #isStarting = false
  #neededAtMs = Number.NEGATIVE_INFINITY
  #wroteAtMs = Number.NEGATIVE_INFINITY
  /** When a guard was last at work, or there was no reason to expect that. */
  #fineAtMs = 0
  #told = ''

  constructor(collaborators: GuardCollaborators) {
    const { deadlines, source, timers, log } = collaborators
    this.deadlines = deadlines
    this.#with = collaborators
    this.#patience = new Patience(START_MS, timers)
    const watch = (wake: () => void) => [source.onChange(wake)]
    const failed = (error: unknown) =>
      log.debug({ err: error }, 'the deadlines of the guard were not written')
    this.#files = new Loop({ retryMs: LISTEN_MS }, { timers, watch, failed, step: () => this.#exchange() })
    this.#container = new Loop(
      { retryMs: RETRY.firstMs },
      { timers, watch, step: (signal) => this.#keep(signal), failed: (error) => this.#failed(error) },
    )
  }

  async start(): Promise<void> {
    await this.deadlines.load()
    this.#fineAtMs = this.#with.timers.now()
    // The users of a guard start after this. If the guard of the last run were removed meanwhile, they would trust its last heartbeat.
    this.#neededAtMs = this.#fineAtMs
    this.#files.start()
    this.#container.start()
  }

  /** Leaves the guard running if it has anything to guard. */
  async stop(): Promise<void> {
    await Promise.all([this.#files.stop(), this.#container.stop()])
    if (this.#with.containers.names().length === 0) return
    await this.deadlines.write()
    if (this.deadlines.isEmpty) await this.#removeOthers(null, AbortSignal.timeout(REMOVE_MS_MAX))
  }

  /** Says whether `user` needs a guard, even before it has a deadline. */
  need(user: string, isNeeded: boolean): void {
    if (this.#users.has(user) === isNeeded) return
    if (isNeeded) this.#users.add(user)
    else this.#users.delete(user)
    if (!this.#files.isRunning) return
    this.#files.wake()
    this.#container.wake()
  }

  isNeededBy(user: string): boolean {
    return this.#users.has(user)
  }

  get isAtWork(): boolean {
    return this.deadlines.isAtWork()
  }

  /** Why the last attempt to make a guard has failed; null if one is at work, is being made, or is not needed. */
  get problem(): string | null {
    return this.isAtWork || !this.#isNeeded() ? null : this.#problem
  }

  /** Whether `problem` is a missed time limit, and no refusal. */
  get isLate(): boolean {
    return this.#isLate
  }

  /** No guard has been at work for so long that what relies on one must stop. */
  get isLost(): boolean {
    return !this.isAtWork && this.#with.timers.now() - this.#fineAtMs >= LOST_MS
  }

  /** Writes the deadlines now. @throws errors of the file system */
  async write(): Promise<void> {
    this.#wroteAtMs = this.#with.timers.now()
    await this.deadlines.write()
  }

  /** Calls `listener` when `isAtWork`, `problem` or `isLost` has changed. Returns the function that ends the subscription. */
  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener)
  }

  #running(): RunningContainer[] {
    return this.#with.source
      .fates()
      .map(({ translation }) => translation.container)
      .filter(({ state }) => ['running', 'paused', 'restarting', 'unknown'].includes(state))
  }

  #isNeeded(): boolean {
    if (this.#users.size > 0 || !this.deadlines.isEmpty) return true
    // An existing guard stays until it has ended all containers that run under a lease.
    return (
      this.#with.containers.names().length > 0 && this.#running().some(({ labels }) => LEASE_LABEL in labels)
    )
  }

  async #exchange(): Promise<number> {
    const { source, containers, timers } = this.#with
    const isNeeded = this.#isNeeded()
    if (isNeeded) this.#neededAtMs = timers.now()
    else if (containers.names().length === 0) {
      this.#tell()
      this.#fineAtMs = Number.POSITIVE_INFINITY
      return Number.POSITIVE_INFINITY
    }
    await this.deadlines.listen()
    const now = timers.now()
    // Without its engine nobody can replace the guard, or stop a copy.
    if (this.isAtWork || !source.standing.connected || this.#fineAtMs > now) this.#fineAtMs = now
    if (source.standing.connected) this.deadlines.sweep(this.#running())
    this.#tell()
    if (this.problem !== null && !this.#isStarting && containers.names().length === 0) return SILENT_MS
    if (now - this.#wroteAtMs >= WRITE_MS) await this.write()
    return LISTEN_MS
  }

  async #keep(signal: AbortSignal): Promise<number> {
    const { source, containers, timers, log } = this.#with
    const now = timers.now()
    if (!source.standing.connected) {
      this.#isStarting = false
      return Number.POSITIVE_INFINITY
    }
    if (now < this.#retryAtMs) return this.#retryAtMs - now
    if (!this.#isNeeded()) {
      if (now < this.#neededAtMs + LINGER_MS) return this.#neededAtMs + LINGER_MS - now
      this.#settle()
      await this.#removeOthers(null, signal)
      return Number.POSITIVE_INFINITY
    }
    const name = await containers.name(signal)
    const isRunning = this.#running().some((container) => container.name === name)
    if (isRunning && this.deadlines.isAtWork(name)) {
      if (this.#isStarting) log.info({ container: name }, 'the guard is at work')
      this.#settle()
      // An older guard is removed only now that the new one works, so that an upgrade leaves no copy unguarded.
      await this.#removeOthers(name, signal)
      return WRITE_MS
    }
    if (!this.#isStarting) {
      await this.deadlines.prepare(name)
      await containers.start(signal)
      this.#isStarting = true
      this.#patience.begin()
      this.#files.wake()
    } else if (await this.#patience.isOver(() => containers.isBusy(name, signal))) {
      // The heartbeat may have come while the engine was asked.
      if (isRunning && this.deadlines.isAtWork(name)) return LISTEN_MS
      const problem = this.deadlines.problemOf(name)
      await this.#remove(name, signal)
      const overload = overloadClause()
      // On an overloaded host, the guard's own requests to the engine time out too.
      const code = problem === null || overload !== '' ? 'GRD_SILENT' : 'GRD_UNSUPPORTED'
      throw new GuardError(
        code,
        `its container was started, but ${problem ?? 'it gives no sign of life'}${overload}`,
      )
    }
    return LISTEN_MS
  }

  /** No attempt is under way, and the failed ones no longer count. */
  #settle(): void {
    this.#isStarting = false
    this.#problem = null
    this.#failures = 0
    this.#patience.succeeded()
  }

  #failed(error: unknown): void {
    const problem = messageOf(error)
    if (problem !== this.#problem) this.#with.log.warn(`the guard could not be set up: ${problem}`)
    this.#problem = problem
    this.#isLate = isTimeout(error) || (error instanceof GuardError && error.code === 'GRD_SILENT')
    this.#isStarting = false
    this.#retryAtMs = this.#with.timers.now() + backoffMs(RETRY, this.#failures++)
    this.#tell()
  }

  async #removeOthers(kept: string | null, signal: AbortSignal): Promise<void> {
    for (const name of this.#with.containers.names()) if (name !== kept) await this.#remove(name, signal)
  }

  async #remove(name: string, signal: AbortSignal): Promise<void> {
    await this.#with.containers.remove(name, signal)
    await this.deadlines.forget(name)
  }

  #tell(): void {
    const state = JSON.stringify([this.isAtWork, this.problem, this.isLost])
    if (state === this.#told) return
    this.#told = state
    this.#listeners.notify()
  }
}
