import type { Registry } from 'prom-client'
import { MetricGroup } from '../../../runtime/metrics.ts'

/** Metrics of the zones. The gauges have values only on the holder of the lease. */
export function createPublicDnsMetrics(
  registry: Registry,
  zones: () => readonly {
    readonly zone: string
    readonly state: string
    readonly pending: number
    readonly problems: readonly unknown[]
  }[],
) {
  const dns = new MetricGroup(registry, 'constellation_public_dns_')
  const gauge = (name: string, help: string, value: (zone: ReturnType<typeof zones>[number]) => number) =>
    dns.readGauges(name, help, ['zone'], () => zones().map((each) => [each.zone, value(each)]))
  gauge('in_sync', '1 while the zone is in-sync.', ({ state }) => Number(state === 'in-sync'))
  gauge('pending_changes', 'Changes in the last plan, waiting ones included.', ({ pending }) => pending)
  gauge('problems', 'Names that do not get what was asked for, up to 200.', ({ problems }) => problems.length)
  return {
    rounds: dns.counter(
      'rounds_total',
      'Comparisons of a zone with the cluster: ok, unavailable, rate_limited, denied, fenced.',
      ['zone', 'result'],
    ),
    changes: dns.counter('changes_total', 'Changes that the DNS service applied or refused.', [
      'zone',
      'action',
      'result',
    ]),
  } as const
}

export type PublicDnsMetrics = ReturnType<typeof createPublicDnsMetrics>
