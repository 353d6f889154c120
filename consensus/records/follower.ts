import type { Logger } from 'pino'
import { Loop } from '../../runtime/loop.ts'
import type { CallOptions, ConsensusClient, Consistency, StateView, WatchSelector } from '../client.ts'
import { isConsensusError } from '../errors.ts'

interface FollowerOptions {
  readonly selector: WatchSelector
  /**
   * How fresh each read must be, or a function that says so before each read. Default `stale`: it needs no leader, but shows
   * old values while a node replays its log.
   */
  readonly consistency?: Consistency | (() => Consistency)
}

interface FollowerCollaborators {
  readonly client: Pick<ConsensusClient, 'read' | 'watch'>
  readonly log: Logger
  /** Takes over the state, which may be unchanged. `isCurrent`: a leader has confirmed it. The view ends with the next await. */
  readonly take: (view: StateView, isCurrent: boolean, call: CallOptions) => void | Promise<void>
  /** Hears that a read or `take` has failed, so that what `take` has kept may be out of date. */
  readonly failed?: () => void
  /** Subscribes to other events that call for a new read. Returns the function that ends the subscription. */
  readonly alsoOn?: (wake: () => void) => () => void
}

const RETRY_MS = 250

/** Hands the replicated state to `take` at the start and after each change of some keys. It repeats what has failed. */
export class Follower {
  readonly #options: FollowerOptions
  readonly #with: FollowerCollaborators
  readonly #loop: Loop
  #firstAttempt = Promise.withResolvers<void>()
  #hasWarned = false

  constructor(options: FollowerOptions, collaborators: FollowerCollaborators) {
    this.#options = options
    this.#with = collaborators
    const { client, alsoOn } = collaborators
    this.#loop = new Loop(
      { retryMs: RETRY_MS },
      {
        watch: (wake) => [client.watch(options.selector, wake), ...(alsoOn ? [alsoOn(wake)] : [])],
        step: (signal) => this.#step(signal).finally(this.#firstAttempt.resolve),
        failed: (error) => this.#failed(error),
      },
    )
  }

  /** Waits for the first attempt unless that needs a leader, and never rejects. Who must not run without the state calls `refresh` first. */
  async start(): Promise<void> {
    if (this.#loop.isRunning) return
    this.#firstAttempt = Promise.withResolvers()
    this.#loop.start()
    if (this.#consistency() === 'stale') await this.#firstAttempt.promise
  }

  stop(): Promise<void> {
    return this.#loop.stop()
  }

  /** Reads the state now and hands it to `take`. @throws ConsensusError as `read`, what `take` throws */
  async refresh(consistency: Consistency, call: CallOptions = {}): Promise<void> {
    const { view } = await this.#with.client.read(consistency, call)
    await this.#with.take(view, consistency !== 'stale', call)
  }

  #consistency(): Consistency {
    const { consistency = 'stale' } = this.#options
    return typeof consistency === 'function' ? consistency() : consistency
  }

  async #step(signal: AbortSignal): Promise<number> {
    await this.refresh(this.#consistency(), { signal })
    this.#hasWarned = false
    return Number.POSITIVE_INFINITY
  }

  /** A missing leader has its own finding. Anything else is worth one warning, however long it lasts. */
  #failed(err: unknown): void {
    const level = isConsensusError(err) || this.#hasWarned ? 'debug' : 'warn'
    this.#hasWarned ||= level === 'warn'
    this.#with.log[level](
      { err, ...this.#options.selector },
      'cannot follow the replicated state, trying again',
    )
    this.#with.failed?.()
  }
}
