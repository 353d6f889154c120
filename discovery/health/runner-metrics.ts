import type { Registry } from 'prom-client'
import { MetricGroup } from '../../runtime/metrics.ts'
import type { ProbeQueue } from './probe-queue.ts'

/** Counts runs of checks and reports the load of the queue. Without a registry nothing is published. */
export function createRunnerMetrics(
  registry: Registry | undefined,
  queue: Pick<ProbeQueue, 'running' | 'slow' | 'waiting'>,
) {
  const health = new MetricGroup(registry, 'constellation_health_')
  health.readGauge('probes', 'Health probes under way.', () => queue.running)
  health.readGauge(
    'probes_slow',
    'Health probes that have been running for more than half a second.',
    () => queue.slow,
  )
  health.readGauge(
    'probes_waiting',
    'Health probes that are due and wait for a free place.',
    () => queue.waiting,
  )
  return {
    runs: health.counter('runs_total', 'Finished runs of health checks by type and result.', [
      'type',
      'status',
    ]),
    deregistered: health.counter(
      'services_deregistered_total',
      'Services that were deregistered because a check of theirs was critical for too long.',
    ),
  } as const
}

export type RunnerMetrics = ReturnType<typeof createRunnerMetrics>
