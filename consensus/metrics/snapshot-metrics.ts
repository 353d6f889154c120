import type { Counter, Gauge, Histogram, Registry } from 'prom-client'
import { MetricGroup } from '../../runtime/metrics.ts'

type SnapshotEvent = 'taken' | 'installed' | 'sent'

/** Metrics of the snapshots that keep the log short and bring followers up to date. */
export class SnapshotMetrics {
  readonly #done: Counter
  readonly #failed: Counter
  readonly #seconds: Histogram
  readonly #bytes: Gauge
  readonly #index: Gauge
  readonly #timestamp: Gauge

  constructor(registry: Registry) {
    const raft = new MetricGroup(registry, 'constellation_raft_')
    this.#done = raft.counter(
      'snapshots_total',
      'Snapshots: taken by this node, installed from the leader, sent to a follower',
      ['event'],
    )
    this.#failed = raft.counter(
      'snapshot_failures_total',
      'Snapshots that could not be taken or sent; for installed, each part that was refused',
      ['event'],
    )
    this.#seconds = raft.histogram(
      'snapshot_seconds',
      'Time it took to take, install or send a snapshot',
      [0.01, 0.05, 0.1, 0.5, 1, 5, 10, 60],
      ['event'],
    )
    this.#bytes = raft.gauge('snapshot_bytes', 'Size of the last snapshot taken or installed')
    this.#index = raft.gauge('snapshot_index', 'Log index of the last snapshot')
    this.#timestamp = raft.gauge(
      'snapshot_timestamp_seconds',
      'When the last snapshot was taken or installed, Unix time; 0 if none since the start',
    )
  }

  /** Something was done with a snapshot. `wallMs`: when it ended, Unix time. */
  done(event: SnapshotEvent, about: { index: number; bytes: number; ms: number; wallMs: number }): void {
    this.#done.inc({ event })
    this.#seconds.observe({ event }, about.ms / 1000)
    // A snapshot that is sent was taken earlier.
    if (event === 'sent') return
    this.#bytes.set(about.bytes)
    this.#timestamp.set(about.wallMs / 1000)
    this.setIndex(about.index)
  }

  failed(event: SnapshotEvent): void {
    this.#failed.inc({ event })
  }

  setIndex(index: number): void {
    this.#index.set(index)
  }
}
