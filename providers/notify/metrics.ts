import type { Registry } from 'prom-client'
import { MetricGroup } from '../../runtime/metrics.ts'
import type { ReceiverReport } from './outbox/queue.ts'

/** Metrics of notifications. The counters rise on the node that sends; the gauges are the same on every node. */
export function createNotifyMetrics(registry: Registry, receivers: () => Promise<readonly ReceiverReport[]>) {
  const notify = new MetricGroup(registry, 'constellation_notify_')
  const gauge = (name: string, help: string, value: (receiver: ReceiverReport) => number) =>
    notify.readGauges(name, help, ['receiver'], async () =>
      (await receivers()).map((each) => [each.name, value(each)]),
    )
  gauge('waiting', 'Notifications in the outbox that are due or held.', ({ waiting }) => waiting)
  gauge('failing', '1 while the receiver is failing or stopped.', ({ state }) =>
    Number(state === 'failing' || state === 'stopped'),
  )
  return {
    attempts: notify.counter('attempts_total', 'Attempts to deliver: sent or failed.', [
      'receiver',
      'result',
    ]),
    dropped: notify.counter(
      'dropped_total',
      'Notifications that were given up, and events that found no room.',
      ['receiver'],
    ),
  } as const
}

export type NotifyMetrics = ReturnType<typeof createNotifyMetrics>
