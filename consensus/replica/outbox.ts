import type { ReplicaMetrics } from '../metrics/metrics.ts'
import type { Raft } from '../raft/raft.ts'
import type { Message } from '../raft/types.ts'
import type { Snapshots } from '../snapshots/snapshots.ts'
import type { PeerWire } from '../transport/peer-wire.ts'
import type { Transport } from '../transport/transport.ts'
import type { AppendPacer } from './append-pacer.ts'
import type { Participation } from './participation.ts'

interface OutboxCollaborators {
  /** Not null once this node sends anything. */
  readonly clusterId: () => string | null
  readonly transport: Pick<Transport, 'send'>
  readonly snapshots: Pick<Snapshots, 'send'>
  readonly participation: Pick<Participation, 'hasEnded'>
  readonly pacer: Pick<AppendPacer, 'pass'>
  readonly wire: PeerWire
  readonly metrics: ReplicaMetrics | null
  /** The protocol has learned how the delivery of a snapshot ended, and may have something to do. */
  readonly onReported: () => void
}

/** Sends the messages of the protocol, and reports back to it what could not be delivered. */
export class Outbox {
  readonly #with: OutboxCollaborators

  constructor(collaborators: OutboxCollaborators) {
    this.#with = collaborators
  }

  get #clusterId(): string {
    return this.#with.clusterId() ?? ''
  }

  send(raft: Raft, message: Message): void {
    if (message.to === raft.id) {
      raft.step(message)
      return
    }
    this.#with.pacer.pass(message, (paced) => this.#transmit(raft, paced))
  }

  #transmit(raft: Raft, message: Message): void {
    const { metrics, transport, wire } = this.#with
    metrics?.message('out', message.type)
    if (message.type === 'snapshot') {
      void this.#sendSnapshot(raft, message)
      return
    }
    const sent = transport.send(message.to, wire.encode(this.#clusterId, message))
    if (!sent && message.type === 'append') raft.reportUnreachable(message.to)
  }

  async #sendSnapshot(raft: Raft, message: Message): Promise<void> {
    const { snapshots, participation, onReported } = this.#with
    const { to, term, snapshot: meta } = message
    if (meta === null) return
    const ok = await snapshots.send(to, { clusterId: this.#clusterId, term, meta })
    if (ok === null || participation.hasEnded) return
    raft.reportSnapshot(to, ok)
    onReported()
  }
}
