import type { Timer, Timers } from '../../../runtime/clock.ts'
import { countGarbage } from '../../../runtime/garbage.ts'
import type { TrafficUsage } from '../usage.ts'
import type { DatagramSink } from './datagrams.ts'
import { Flow, type FlowKeeper } from './flow.ts'

interface FlowTableCollaborators {
  /** How many flows the limit of open files allows. */
  readonly flowsMax?: number
  readonly clock: Timers
  readonly usage: TrafficUsage
}

/** When each flow last received a datagram, in that order. */
type Flows = Map<Flow, number>

const FLOWS_MAX = 2048
/** A silent flow ends after this time, much as in a NAT router. */
const IDLE_MS = { fresh: 30_000, established: 180_000 }
/** A flow that is silent for this long gives its place to another. WireGuard's usual keepalive comes every 25 s. */
const YIELD_MS = { fresh: 1_000, established: 30_000 }
/** What all flows together may hold. Fresh flows stop earlier, so that a flood leaves room for the established ones. */
const HELD_BYTES_MAX = { fresh: 4 * 1024 * 1024, established: 8 * 1024 * 1024 }
const SWEEP_MS = 5_000

/**
 * Bounds the flows of an agent, as a caller and as an owner. UDP does not tell when a client is done, and a DNS client uses a new
 * port for each question. So a flow is fresh at first, and soon gives way if the table is full. A conversation becomes established,
 * and no new flow displaces it. Only half of the flows can be established, because a DNS client that happens to use a port again
 * looks like a conversation too.
 */
export class FlowTable implements FlowKeeper {
  readonly #with: FlowTableCollaborators
  readonly #fresh: Flows = new Map()
  readonly #established: Flows = new Map()
  #max: number
  #sweep: Timer | null = null

  constructor(collaborators: FlowTableCollaborators) {
    this.#with = collaborators
    this.#max = Math.min(FLOWS_MAX, collaborators.flowsMax ?? FLOWS_MAX)
  }

  /** Begins a flow for a client. Returns null if the table is full. */
  admit(client: DatagramSink): Flow | null {
    const { usage, clock } = this.#with
    if (usage.flows >= this.#max && !this.#closeOldest(this.#fresh, YIELD_MS.fresh)) {
      usage.datagrams.refused++
      countGarbage(0)
      return null
    }
    const flow = new Flow(client, this, usage)
    usage.flows++
    this.#fresh.set(flow, clock.now())
    this.#sweepLater()
    return flow
  }

  received(flow: Flow, bytes: number): boolean {
    const { usage, clock } = this.#with
    countGarbage(bytes)
    this.#fresh.delete(flow)
    const isEstablished = this.#established.delete(flow) || (flow.isConversation && this.#makeRoom())
    const flows = isEstablished ? this.#established : this.#fresh
    flows.set(flow, clock.now())
    return usage.datagramBytes < HELD_BYTES_MAX[isEstablished ? 'established' : 'fresh']
  }

  forget(flow: Flow): void {
    if (this.#fresh.delete(flow) || this.#established.delete(flow)) this.#with.usage.flows--
  }

  /** Ends all flows, and refuses new ones. */
  stop(): void {
    this.#max = 0
    this.#sweep?.cancel()
    for (const flow of [...this.#fresh.keys(), ...this.#established.keys()]) flow.close()
  }

  /** Makes room for one more established flow. Returns false if there is none. */
  #makeRoom(): boolean {
    return (
      this.#established.size < this.#max / 2 || this.#closeOldest(this.#established, YIELD_MS.established)
    )
  }

  /** Closes the flow that has been silent longest, if that is at least `silentMs`. Returns whether it did. */
  #closeOldest(flows: Flows, silentMs: number): boolean {
    const [oldest] = flows
    if (oldest === undefined || this.#with.clock.now() - oldest[1] < silentMs) return false
    oldest[0].close()
    return true
  }

  #sweepLater(): void {
    this.#sweep ??= this.#with.clock.after(SWEEP_MS, () => {
      this.#sweep = null
      while (this.#closeOldest(this.#fresh, IDLE_MS.fresh));
      while (this.#closeOldest(this.#established, IDLE_MS.established));
      if (this.#with.usage.flows > 0) this.#sweepLater()
    })
  }
}
