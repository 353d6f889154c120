import type { Duplex } from 'node:stream'
import type { Timers } from '../../runtime/clock.ts'
import { resetStream } from '../../runtime/reset.ts'
import { firstSign } from './bytes/first-sign.ts'
import { Pace } from './bytes/pace.ts'
import { Splice, type Throttle } from './bytes/splice.ts'
import { BUFFERED_BYTES_MAX } from './bytes/stream.ts'
import { ReachError } from './errors.ts'
import type { ReachMetrics } from './metrics.ts'
import type { ReachOptions } from './options.ts'
import type { TrafficUsage } from './usage.ts'

/** A connection to a copy that has carried no byte yet. Call `join` or `abort`. */
export interface Upstream {
  /** Resolves with what the copy does first: it sends a byte, or ends without one. Call it before `join`, if at all. */
  heard(): Promise<'data' | 'ended'>
  join(client: Duplex): Splice
  abort(): void
}

interface TrafficCollaborators {
  readonly options: () => Pick<ReachOptions, 'connectionsMax'>
  readonly clock: Timers
  readonly usage: TrafficUsage
  readonly metrics: ReachMetrics
}

/** A stopping agent has nine seconds for everything. */
const DRAIN_MS_MAX = 3_000
const QUIET_MS = 100
/** A new connection is silent until its request has come, which on a busy host takes longer than `QUIET_MS`. */
const FRESH_MS = 1_000
/** How long a refusal is remembered. */
const BUSY_MS = 60_000

/** All connections that this agent carries: how many there may be, and how they end when it stops. */
export class CarriedTraffic {
  readonly #with: TrafficCollaborators & { readonly pace: Pace }
  readonly #splices = new Set<Splice>()
  /** By service, and null for the agent as a whole. */
  readonly #busyAtMs = new Map<string | null, number>()
  #isStopping = false
  #admittedAtMs = Number.NEGATIVE_INFINITY

  constructor(collaborators: TrafficCollaborators) {
    this.#with = { ...collaborators, pace: new Pace() }
  }

  /** Counts the connection of a client until it closes. @throws ReachError `RCH_BUSY` */
  admit(client: Duplex): void {
    const { clock, usage, options } = this.#with
    if (this.#isStopping) throw new ReachError('RCH_BUSY', 'the agent stops')
    if (usage.connections >= options().connectionsMax || usage.bufferedBytes > BUFFERED_BYTES_MAX)
      throw this.busy(null, 'the agent carries as much as it may')
    usage.connections++
    this.#admittedAtMs = clock.now()
    client.once('close', () => usage.connections--)
  }

  /**
   * Admits a stream from another agent and connects to the program. Resolves with the function that joins the two. The caller sets
   * the time limit, by resetting its stream. @throws ReachError
   */
  async accept(stream: Duplex, connect: (signal: AbortSignal) => Promise<Upstream>): Promise<() => void> {
    const { metrics } = this.#with
    const gone = new AbortController()
    const abort = (): void => gone.abort()
    stream.once('close', abort)
    try {
      this.admit(stream)
      const upstream = await connect(gone.signal)
      metrics.connected('owner')
      return () => void upstream.join(stream)
    } catch (error) {
      metrics.failed('owner', error)
      throw error
    } finally {
      stream.off('close', abort)
    }
  }

  /** Notes that the quota of a service, or with null a bound of the agent, turns a client away. Answers the error for it. */
  busy(service: string | null, message: string): ReachError {
    if (!this.#busyAtMs.has(service)) this.latelyBusy()
    this.#busyAtMs.set(service, this.#with.clock.now())
    return new ReachError('RCH_BUSY', message)
  }

  /** Returns the services that refused a client in the last minute, with null for the agent itself, and drops older entries. */
  latelyBusy(): readonly (string | null)[] {
    const sinceMs = this.#with.clock.now() - BUSY_MS
    for (const [service, atMs] of this.#busyAtMs) if (atMs <= sinceMs) this.#busyAtMs.delete(service)
    return [...this.#busyAtMs.keys()]
  }

  /** Wraps an established connection to a copy, so that a client can be joined to it. */
  upstream(service: Duplex, throttle?: Throttle): Upstream {
    return {
      heard: () => firstSign(service),
      abort: () => resetStream(service),
      join: (client) => {
        const splice = new Splice(client, service, this.#with, throttle)
        this.#splices.add(splice)
        void splice.ended.then(() => this.#splices.delete(splice))
        return splice
      },
    }
  }

  /** Refuses new connections, waits up to three seconds until all requests seem answered, and resets the remaining connections. */
  async stop(): Promise<void> {
    const { clock, usage } = this.#with
    this.#isStopping = true
    const endMs = clock.now() + DRAIN_MS_MAX
    const moved = (): number => usage.bytes.to_service + usage.bytes.from_service
    while (usage.connections > 0 && clock.now() < endMs) {
      const before = moved()
      await new Promise<void>((resolve) => clock.after(QUIET_MS, resolve))
      if (clock.now() < this.#admittedAtMs + FRESH_MS) continue
      if (moved() === before && !this.#splices.values().some(({ awaitsAnswer }) => awaitsAnswer)) break
    }
    for (const splice of this.#splices) splice.reset()
  }
}
