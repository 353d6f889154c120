import { ReachMetrics } from '../../../providers/reach/metrics.ts'
import { TrafficUsage } from '../../../providers/reach/usage.ts'

/** Creates the usage and the metrics that the parts of one agent share. */
export function counters() {
  const usage = new TrafficUsage()
  return { usage, metrics: new ReachMetrics(usage) }
}
