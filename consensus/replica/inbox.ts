import type { Logger } from 'pino'
import { ConsensusError } from '../errors.ts'
import type { ReplicaMetrics } from '../metrics/metrics.ts'
import type { Raft } from '../raft/raft.ts'
import type { Message } from '../raft/types.ts'
import type { SnapshotPart, SnapshotSubject } from '../snapshots/snapshot-transfer.ts'
import { type Snapshots, snapshotMessage } from '../snapshots/snapshots.ts'
import type { PeerWire } from '../transport/peer-wire.ts'
import type { SnapshotProgress } from '../transport/rpc.ts'
import type { LogWriter } from './log-writer.ts'
import type { Participation } from './participation.ts'
import type { SuccessionNotices } from './succession.ts'

interface InboxCollaborators {
  /** Null until this node belongs to a cluster. */
  readonly raft: () => Raft | null
  readonly clusterId: () => string | null
  readonly appliedIndex: () => number
  readonly participation: Pick<Participation, 'hasEnded'>
  readonly snapshots: Pick<Snapshots, 'progress' | 'receive' | 'offer'>
  readonly writer: Pick<LogWriter, 'isOverloaded'>
  readonly notices: SuccessionNotices
  readonly wire: PeerWire
  readonly metrics: ReplicaMetrics | null
  readonly log: Logger
  /** Hands a message to the protocol. */
  readonly step: (raft: Raft, message: Message) => void
}

/**
 * Receives what other nodes send, whom the transport has authenticated: messages of the protocol, and snapshots, whose
 * data arrives in parts beside them.
 */
export class Inbox {
  readonly #nodeId: string
  readonly #with: InboxCollaborators

  constructor(nodeId: string, collaborators: InboxCollaborators) {
    this.#nodeId = nodeId
    this.#with = collaborators
  }

  /** Handles a frame from the peer `from`. */
  receive(from: string, payload: Uint8Array): void {
    const { participation, notices, writer, metrics, step } = this.#with
    const raft = this.#with.raft()
    if (raft === null || participation.hasEnded) return
    const decoded = this.#decode(from, payload)
    if (decoded === null) return
    const { clusterId, message } = decoded
    const ours = this.#with.clusterId()
    if (clusterId !== ours) {
      notices.heard(from, clusterId, ours ?? '')
      return
    }
    if (message.from !== from || message.to !== this.#nodeId) return
    // A snapshot arrives with its data through `receiveSnapshot`, never as a bare message.
    if (message.type === 'snapshot') return
    // Dropped as if the network had lost it: the leader sends it again.
    if (message.entries.length > 0 && writer.isOverloaded) return
    metrics?.message('in', message.type)
    step(raft, message)
  }

  #decode(from: string, payload: Uint8Array): ReturnType<PeerWire['decode']> | null {
    try {
      return this.#with.wire.decode(this.#with.clusterId() ?? '', from, payload)
    } catch (error) {
      this.#with.log.warn({ from, err: error }, 'dropped a malformed consensus message')
      return null
    }
  }

  /** How much of a snapshot this node has received. @throws ConsensusError */
  async snapshotProgress(from: string, about: SnapshotSubject): Promise<SnapshotProgress> {
    this.#snapshotTarget(about)
    const progress = await this.#with.snapshots.progress(from, about)
    return { ...progress, done: this.#with.appliedIndex() >= about.meta.index }
  }

  /** Takes one part of a snapshot. The last part replaces the state. @throws ConsensusError, CodecError */
  async receiveSnapshot(from: string, part: SnapshotPart): Promise<void> {
    const { participation, snapshots, step } = this.#with
    const raft = this.#snapshotTarget(part)
    await snapshots.receive(from, part, (received) => {
      if (participation.hasEnded) return
      // Offered and withdrawn in one turn: another snapshot may become complete while this one waits.
      snapshots.offer(received, () =>
        step(raft, snapshotMessage(from, this.#nodeId, part.term, received.meta)),
      )
    })
  }

  /**
   * The protocol, if the snapshot is meant for it.
   * @throws ConsensusError if it is of another cluster or from a former leader
   */
  #snapshotTarget({ clusterId, term }: SnapshotSubject): Raft {
    const raft = this.#with.raft()
    if (raft === null || clusterId !== this.#with.clusterId()) {
      throw new ConsensusError('CST_NOT_INITIALISED', 'this node is not part of that cluster')
    }
    if (!Number.isSafeInteger(term) || term < raft.term) {
      throw new ConsensusError(
        'CST_NOT_LEADER',
        `a leader of term ${term} sends nothing in term ${raft.term}`,
      )
    }
    return raft
  }
}
