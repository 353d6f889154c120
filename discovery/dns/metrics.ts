import type { Counter, Registry } from 'prom-client'
import { MetricGroup } from '../../runtime/metrics.ts'
import type { DnsTransport } from './message.ts'
import { RCODES } from './records.ts'

/** Values that are read when the metrics are scraped. */
interface DnsGauges {
  readonly recursionsInFlight: () => number
  readonly connections: () => number
}

/** The metrics of the DNS server. Without a registry they are not published. */
export class DnsMetrics {
  readonly #queries: Counter<'transport' | 'rcode'>
  readonly #forwarded: Counter<'transport'>

  constructor(registry: Registry | undefined, gauges: DnsGauges) {
    const dns = new MetricGroup(registry, 'constellation_dns_')
    this.#queries = dns.counter('queries_total', 'DNS queries answered, by transport and response code.', [
      'transport',
      'rcode',
    ])
    this.#forwarded = dns.counter(
      'forwarded_total',
      'DNS queries answered with the response of a recursor, by transport.',
      ['transport'],
    )
    dns.readGauge(
      'recursions_in_flight',
      'Questions that recursors are being asked.',
      gauges.recursionsInFlight,
    )
    dns.readGauge('connections', 'Open TCP connections of DNS clients.', gauges.connections)
  }

  answered(transport: DnsTransport, rcode: string): void {
    this.#queries.inc({ transport, rcode })
  }

  /** @param rcode as in the header of the response */
  forwarded(transport: DnsTransport, rcode: number): void {
    this.answered(transport, NAMES.get(rcode) ?? 'OTHER')
    this.#forwarded.inc({ transport })
  }
}

const NAMES: ReadonlyMap<number, string> = new Map(Object.entries(RCODES).map(([name, code]) => [code, name]))
