import { Counter, Gauge, type Registry } from 'prom-client'

const PREFIX = 'constellation_public_dns_'

/** Metrics of the zones. The gauges have values only on the holder of the lease. */
export class DnsMetrics {
  readonly rounds: Counter<'zone' | 'result'>
  readonly changes: Counter<'zone' | 'action' | 'result'>

  constructor(
    registry: Registry,
    zones: () => readonly {
      readonly zone: string
      readonly state: string
      readonly pending: number
      readonly problems: readonly unknown[]
    }[],
  ) {
    const registers = [registry]
    const gauge = (name: string, help: string, value: (zone: ReturnType<typeof zones>[number]) => number) =>
      new Gauge({
        name: PREFIX + name,
        help,
        labelNames: ['zone'],
        registers,
        collect() {
          this.reset()
          for (const each of zones()) this.set({ zone: each.zone }, value(each))
        },
      })
    gauge('in_sync', '1 while the zone is in-sync.', ({ state }) => Number(state === 'in-sync'))
    gauge('pending_changes', 'Changes in the last plan, waiting ones included.', ({ pending }) => pending)
    gauge(
      'problems',
      'Names that do not get what was asked for, up to 200.',
      ({ problems }) => problems.length,
    )
    this.rounds = new Counter({
      name: `${PREFIX}rounds_total`,
      help: 'Comparisons of a zone with the cluster: ok, unavailable, rate_limited, denied, fenced.',
      labelNames: ['zone', 'result'],
      registers,
    })
    this.changes = new Counter({
      name: `${PREFIX}changes_total`,
      help: 'Changes that the DNS service applied or refused.',
      labelNames: ['zone', 'action', 'result'],
      registers,
    })
  }
}
