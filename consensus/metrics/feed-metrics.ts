import type { Counter, Gauge, Registry } from 'prom-client'
import { MetricGroup } from '../../runtime/metrics.ts'

/** Metrics of the feed: what this node sends as a member, and what it gets as a client. */
export class FeedMetrics {
  readonly followers: Gauge
  readonly #entries: Counter
  readonly #bytes: Counter
  readonly snapshots: Counter
  readonly refused: Counter
  readonly lag: Gauge
  readonly restarts: Counter
  readonly feederChanges: Counter

  constructor(registry: Registry) {
    const feed = new MetricGroup(registry, 'constellation_feed_')
    this.followers = feed.gauge('followers', 'Clients this node feeds')
    this.#entries = feed.counter('entries_total', 'Log entries fed to clients')
    this.#bytes = feed.counter('bytes_total', 'Bytes of entries and snapshots fed to clients')
    this.snapshots = feed.counter('snapshots_total', 'Whole states fed to clients')
    this.refused = feed.counter('refused_total', 'Clients turned away because too many were fed already')
    this.lag = feed.gauge('lag_entries', 'Entries a client is behind the member that feeds it; 0 on a member')
    this.restarts = feed.counter('restarts_total', 'Whole states a client took over')
    this.feederChanges = feed.counter('feeder_changes_total', 'Changes of the member that feeds this client')
  }

  fed(entries: number, bytes: number): void {
    this.#entries.inc(entries)
    this.#bytes.inc(bytes)
  }
}
