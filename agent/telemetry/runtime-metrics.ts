import { monitorEventLoopDelay } from 'node:perf_hooks'
import { collectDefaultMetrics, type Registry } from 'prom-client'
import { MetricGroup } from '../../runtime/metrics.ts'

/** Each sample wakes the process. The library takes 100 a second, which is more often than anything else wakes an idle agent. */
const SAMPLE_MS = 100
/** The library's own sampling cannot be turned off, so it gets this interval. */
const SELDOM_MS = 3_600_000
/** The sampling begins with a scrape, and ends when there was none for this long. */
const UNSCRAPED_MS = 600_000
const LAG_PREFIX = 'nodejs_eventloop_lag_'

/**
 * Registers the metrics `process_*` and `nodejs_*`. It replaces the library's statistics of the event loop's lag, which count the
 * interval between samples as lag and so would show 0.1 s on an idle agent.
 */
export function collectRuntimeMetrics(registry: Registry): void {
  collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: SELDOM_MS })
  const intervals = monitorEventLoopDelay({ resolution: SAMPLE_MS })
  const unscraped = setTimeout(() => intervals.disable(), UNSCRAPED_MS).unref()
  const lag = (intervalNs: number): number => Math.max(0, intervalNs - SAMPLE_MS * 1e6)
  const statistics = Object.entries({
    min: () => lag(intervals.min),
    max: () => lag(intervals.max),
    mean: () => lag(intervals.mean),
    stddev: () => intervals.stddev,
    p50: () => lag(intervals.percentile(50)),
    p90: () => lag(intervals.percentile(90)),
    p99: () => lag(intervals.percentile(99)),
  })
  const lags = new MetricGroup(registry, LAG_PREFIX)
  statistics.forEach(([statistic, nanoseconds], i) => {
    registry.removeSingleMetric(`${LAG_PREFIX}${statistic}_seconds`)
    lags.readGauge(
      `${statistic}_seconds`,
      `Lag of the event loop since the last scrape: ${statistic}.`,
      () => {
        intervals.enable()
        unscraped.refresh()
        if (intervals.count === 0) return 0
        const seconds = nanoseconds() / 1e9
        // A scrape collects the gauges in this order.
        if (i === statistics.length - 1) intervals.reset()
        return seconds
      },
    )
  })
}
