import type { Counter, Gauge, Histogram, Registry } from 'prom-client'
import { MetricGroup } from '../../runtime/metrics.ts'
import type { ConsensusStatus } from '../client.ts'
import type { MessageType } from '../raft/types.ts'
import { type ReplicaReading, registerReplicaGauges } from './replica-gauges.ts'
import { SnapshotMetrics } from './snapshot-metrics.ts'

/** Why a proposal was refused. */
type DropReason = 'overloaded' | 'not-leader' | 'transferring' | 'malformed'

/** Hears that `count` entries, up to the index `last`, have reached the disk or the state. It must not throw. */
interface EntryObserver {
  written(count: number, last: number, durationMs: number): void
  applied(count: number, last: number): void
}

/** Metrics of the replica. */
export class ReplicaMetrics {
  readonly snapshots: SnapshotMetrics
  observer: EntryObserver | null = null
  readonly #term: Gauge
  readonly #isLeader: Gauge
  readonly #leaderChanges: Counter
  readonly #appliedEntries: Counter
  readonly #writtenEntries: Counter
  readonly #writeSeconds: Histogram
  readonly #diskFull: Gauge
  readonly #dropped: Counter
  readonly #configurationChanges: Counter
  readonly #messages: Counter
  readonly #registry: Registry
  #read: (() => ReplicaReading | null) | null = null
  #fed = { appliedIndex: 0, committedIndex: 0 }
  #leader: string | null = null

  constructor(registry: Registry) {
    this.#registry = registry
    const raft = new MetricGroup(registry, 'constellation_raft_')
    this.snapshots = new SnapshotMetrics(registry)
    this.#dropped = raft.counter(
      'proposals_dropped_total',
      'Writes not taken into the log: overloaded, transferring, not-leader, malformed',
      ['reason'],
    )
    this.#configurationChanges = raft.counter(
      'configuration_changes_total',
      'Changes of who belongs to Raft that were applied since the start, replayed ones included',
    )
    this.#messages = raft.counter('messages_total', 'Messages of the protocol, in and out', [
      'direction',
      'type',
    ])
    this.#term = raft.gauge('term', 'Current Raft term')
    this.#isLeader = raft.gauge('is_leader', '1 if this node leads')
    this.#leaderChanges = raft.counter('leader_changes_total', 'Changes of the known leader')
    this.#appliedEntries = raft.counter('applied_entries_total', 'Entries applied')
    this.#writtenEntries = raft.counter('written_entries_total', 'Entries written to disk')
    this.#diskFull = raft.gauge('disk_full', '1 while writes wait because the disk is full')
    this.#writeSeconds = raft.histogram(
      'fsync_seconds',
      'Time of a synced write',
      [0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.5, 1],
    )
  }

  diskFull(isFull: boolean): void {
    this.#diskFull.set(isFull ? 1 : 0)
  }

  statusChanged(status: ConsensusStatus): void {
    this.#term.set(status.term)
    this.#isLeader.set(status.role === 'leader' ? 1 : 0)
    if (status.leader !== this.#leader) this.#leaderChanges.inc()
    this.#leader = status.leader
    this.snapshots.setIndex(status.snapshotIndex)
  }

  /** Registers the metrics that are read at each scrape; `read` answers their figures. A later call replaces it. */
  observe(read: () => ReplicaReading | null): void {
    const isRegistered = this.#read !== null
    this.#read = read
    if (isRegistered) return
    registerReplicaGauges(this.#registry, () => {
      const reading = this.#read?.() ?? null
      const { appliedIndex, committedIndex } = this.#fed
      return reading === null || reading.appliedIndex >= appliedIndex
        ? reading
        : { ...reading, appliedIndex, committedIndex: Math.max(appliedIndex, committedIndex) }
    })
  }

  /** Entries were applied to the copy of the replica. */
  applied(count: number, lastIndex: number): void {
    this.observer?.applied(count, lastIndex)
    this.#appliedEntries.inc(count)
  }

  /**
   * Entries were applied to the copy that another member feeds. Its indexes are reported while they are ahead of the
   * replica's.
   */
  appliedFed(count: number, appliedIndex: number, committedIndex: number): void {
    this.#appliedEntries.inc(count)
    this.#fed = { appliedIndex, committedIndex }
  }

  dropped(reason: DropReason, count: number): void {
    this.#dropped.inc({ reason }, count)
  }

  configurationChanged(): void {
    this.#configurationChanges.inc()
  }

  message(direction: 'in' | 'out', type: MessageType): void {
    this.#messages.inc({ direction, type })
  }

  written(entries: number, durationMs: number, lastIndex: number): void {
    this.observer?.written(entries, lastIndex, durationMs)
    this.#writtenEntries.inc(entries)
    this.#writeSeconds.observe(durationMs / 1000)
  }
}
