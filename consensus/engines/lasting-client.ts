import type { Logger } from 'pino'
import type { Clock } from '../../runtime/clock.ts'
import type {
  CallOptions,
  Command,
  CommandResult,
  ConsensusClient,
  ConsensusStatus,
  Consistency,
  PairStatus,
  ReadResult,
  RenewOptions,
  Session,
  WatchSelector,
} from '../client.ts'
import { isConsensusError, LogSealed, noLeader } from '../errors.ts'
import { DEFAULT_TIMEOUT_MS, Deadlines } from '../forwarding/deadline.ts'
import { ApplyWaiters } from '../replica/apply-waiters.ts'
import { StatusListeners } from '../replica/status.ts'
import type { Engine } from './era.ts'

interface Watch {
  readonly selector: WatchSelector
  readonly listener: () => void
  stop: () => void
}

/** The client that outlasts a move: watches go on, and a call that met the sealed log is made again on the next engine. */
export class LastingClient implements ConsensusClient {
  readonly #deadlines: Deadlines
  readonly #listeners: StatusListeners
  readonly #listenerFailed: (error: unknown) => void
  readonly #watches = new Set<Watch>()
  /** Calls that wait for a number of `#switches`. */
  readonly #paused = new ApplyWaiters()
  #switches = 0
  #engine: Engine
  /** Answers stale reads until the new engine has a state, so that no reader sees the keys vanish. */
  #former: Engine | null = null
  #moving: string | null = null
  #pair: PairStatus | null = null

  constructor(engine: Engine, { clock, log }: { readonly clock: Clock; readonly log: Logger }) {
    this.#deadlines = new Deadlines(clock)
    this.#listenerFailed = (err) => log.error({ err }, 'a listener of the replicated state failed')
    this.#listeners = new StatusListeners(this.#listenerFailed)
    this.#engine = engine
    engine.client.onStatus(this.#tell)
  }

  /** The engine to which calls go. It changes only when the next one is open. */
  get engine(): Engine {
    return this.#engine
  }

  /** Holds calls back until `switchTo`. `sentence` says what the move waits for. */
  pause(sentence: string): void {
    this.#moving = sentence
    this.#tell()
  }

  /** Sets `pair` of the status. */
  showPair(pair: PairStatus | null): void {
    this.#pair = pair
    this.#tell()
  }

  switchTo(engine: Engine): void {
    this.#former = this.#shown().identity === null ? null : this.#shown()
    this.#engine = engine
    this.#moving = null
    engine.client.onStatus(this.#tell)
    for (const watch of [...this.#watches]) {
      watch.stop()
      watch.stop = engine.client.watch(watch.selector, watch.listener)
      Promise.resolve()
        .then(() => this.#watches.has(watch) && watch.listener())
        .catch(this.#listenerFailed)
    }
    this.#paused.applied(++this.#switches)
    this.#tell()
  }

  propose(command: Command, options?: CallOptions): Promise<CommandResult> {
    return this.#call(options, (client, rest) => client.propose(command, rest))
  }

  read(consistency: Consistency, options?: CallOptions): Promise<ReadResult> {
    if (consistency === 'stale') return this.#shown().client.read(consistency)
    return this.#call(options, (client, rest) => client.read(consistency, rest))
  }

  renewSession(id: string, options?: RenewOptions): Promise<Session | null> {
    return this.#call(options, (client, rest) => client.renewSession(id, rest))
  }

  autopilot: ConsensusClient['autopilot'] = (...args) => this.#shown().client.autopilot(...args)
  report: ConsensusClient['report'] = (...args) => this.#engine.client.report(...args)
  setAutopilot: ConsensusClient['setAutopilot'] = (...args) => this.#engine.client.setAutopilot(...args)
  transferLeadership: ConsensusClient['transferLeadership'] = (...args) =>
    this.#engine.client.transferLeadership(...args)
  removePeer: ConsensusClient['removePeer'] = (...args) => this.#engine.client.removePeer(...args)
  addVoter: ConsensusClient['addVoter'] = (...args) => this.#engine.client.addVoter(...args)
  cordon: ConsensusClient['cordon'] = (...args) => this.#engine.client.cordon(...args)
  drain: ConsensusClient['drain'] = (...args) => this.#engine.client.drain(...args)
  uncordon: ConsensusClient['uncordon'] = (...args) => this.#engine.client.uncordon(...args)

  watch(selector: WatchSelector, listener: () => void): () => void {
    const watch = { selector, listener, stop: this.#engine.client.watch(selector, listener) }
    this.#watches.add(watch)
    return () => {
      this.#watches.delete(watch)
      watch.stop()
    }
  }

  status(): ConsensusStatus {
    let status = this.#engine.client.status()
    if (this.#shown() !== this.#engine) {
      const { appliedIndex, term, cordoned, draining } = this.#shown().client.status()
      status = { ...status, appliedIndex, term, cordoned, draining }
    }
    if (this.#pair !== null) status = { ...status, pair: this.#pair }
    return this.#moving === null
      ? status
      : { ...status, role: 'follower', leader: null, moving: this.#moving }
  }

  onStatus(listener: (status: ConsensusStatus) => void): () => void {
    return this.#listeners.add(listener)
  }

  readonly #tell = (): void => this.#listeners.tell(this.status())

  #shown(): Engine {
    if (this.#former !== null && this.#engine.state.appliedIndex > 0) this.#former = null
    return this.#former ?? this.#engine
  }

  async #call<T>(
    options: CallOptions | undefined,
    call: (client: ConsensusClient, options?: CallOptions) => Promise<T>,
  ): Promise<T> {
    const { clock } = this.#deadlines
    const end = clock.now() + (options?.timeoutMs ?? DEFAULT_TIMEOUT_MS)
    const switches = this.#switches
    try {
      if (this.#moving === null) return await call(this.#engine.client, options)
    } catch (error) {
      const hadNoEffect = isConsensusError(error, 'CST_NO_LEADER') || isConsensusError(error, 'CST_STOPPED')
      const isMoving = error instanceof LogSealed || this.#moving !== null || this.#switches !== switches
      if (!hadNoEffect || !isMoving) throw error
    }
    const rest = () => ({ ...options, timeoutMs: end - clock.now() })
    if (this.#switches === switches) {
      const { promise, cancel } = this.#paused.wait(switches + 1)
      await this.#deadlines.begin(rest()).race(promise, noLeader).finally(cancel)
    }
    return this.#call(rest(), call)
  }
}
