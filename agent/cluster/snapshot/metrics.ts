import type { Counter, Gauge, Registry } from 'prom-client'
import { MetricGroup } from '../../../runtime/metrics.ts'

/** The result of a scheduled snapshot: a new file, no need for one, or a failure. */
type BackupResult = 'saved' | 'unchanged' | 'failed'

/** Metrics of the scheduled snapshots of this node. */
export class BackupMetrics {
  readonly #runs: Counter
  readonly #lastSuccess: Gauge
  readonly #seconds: Gauge
  readonly #bytes: Gauge

  constructor(registry: Registry) {
    const backup = new MetricGroup(registry, 'constellation_backup_')
    this.#runs = backup.counter(
      'runs_total',
      'Scheduled snapshots: saved, unchanged since the last one, failed',
      ['result'],
    )
    this.#lastSuccess = backup.gauge(
      'last_success_timestamp_seconds',
      'When the newest scheduled snapshot was last known to hold all keys, Unix time; 0 if never since the start',
    )
    this.#seconds = backup.gauge('seconds', 'Time it took to save the last scheduled snapshot')
    this.#bytes = backup.gauge('bytes', 'Size of the file of the last scheduled snapshot')
  }

  saved(about: { readonly ms: number; readonly bytes: number; readonly wallMs: number }): void {
    this.#runs.inc({ result: 'saved' satisfies BackupResult })
    this.#seconds.set(about.ms / 1000)
    this.#bytes.set(about.bytes)
    this.#lastSuccess.set(about.wallMs / 1000)
  }

  unchanged(wallMs: number): void {
    this.#runs.inc({ result: 'unchanged' satisfies BackupResult })
    this.#lastSuccess.set(wallMs / 1000)
  }

  failed(): void {
    this.#runs.inc({ result: 'failed' satisfies BackupResult })
  }
}
