import { Counter, Gauge, type Registry } from 'prom-client'
import type { ReceiverReport } from './outbox/queue.ts'

const PREFIX = 'constellation_notify_'

/** Metrics of messages. The counters rise on the node that sends; the gauges are the same on every node. */
export class NotifyMetrics {
  readonly attempts: Counter<'receiver' | 'result'>
  readonly dropped: Counter<'receiver'>

  constructor(registry: Registry, receivers: () => Promise<readonly ReceiverReport[]>) {
    const shared = { registers: [registry], labelNames: ['receiver'] as const }
    this.attempts = new Counter({
      ...shared,
      name: `${PREFIX}attempts_total`,
      help: 'Attempts to deliver: sent or failed.',
      labelNames: ['receiver', 'result'],
    })
    this.dropped = new Counter({
      ...shared,
      name: `${PREFIX}dropped_total`,
      help: 'Notifications that were given up, and events that found no room.',
    })
    const gauge = (name: string, help: string, value: (receiver: ReceiverReport) => number) =>
      new Gauge({
        ...shared,
        name: PREFIX + name,
        help,
        async collect() {
          const all = await receivers()
          this.reset()
          for (const each of all) this.set({ receiver: each.name }, value(each))
        },
      })
    gauge('waiting', 'Notifications in the outbox that are due or held.', ({ waiting }) => waiting)
    gauge('failing', '1 while the receiver is failing or stopped.', ({ state }) =>
      Number(state === 'failing' || state === 'stopped'),
    )
  }
}
