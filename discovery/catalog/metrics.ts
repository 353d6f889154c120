import { Counter, Gauge, type Registry } from 'prom-client'

/** Why a received message or record was rejected. */
export type RejectReason =
  | 'garbage'
  /** Not signed by the node it is about. */
  | 'forged'
  | 'stale'
  /** Signed by its owner, but inconsistent. */
  | 'inconsistent'
  /** A delta whose result differs from what was signed. The whole record is fetched instead. */
  | 'diverged'
  /** About a node that left or was forgotten. */
  | 'buried'
  | 'too-large'
  | 'no-room'

/** The metrics of the catalogue. Without a registry they are not published. */
export class CatalogMetrics {
  readonly rejected: Counter<'reason'>
  readonly deltas: Counter
  readonly fetches: Counter<'result'>
  readonly exchanges: Counter<'result'>

  constructor(
    registry: Registry | undefined,
    readings: { nodes(): number; services(): number; digest(): number },
  ) {
    const registers = registry ? [registry] : []
    this.rejected = new Counter({
      name: 'constellation_catalog_rejected_total',
      help: 'Catalog messages or records that were received and rejected, by reason',
      labelNames: ['reason'],
      registers,
    })
    this.deltas = new Counter({
      name: 'constellation_catalog_deltas_applied_total',
      help: 'Gossiped changes of other nodes that were applied',
      registers,
    })
    this.fetches = new Counter({
      name: 'constellation_catalog_fetches_total',
      help: 'Whole records requested from other nodes',
      labelNames: ['result'],
      registers,
    })
    this.exchanges = new Counter({
      name: 'constellation_catalog_exchanges_total',
      help: 'Comparisons of the catalog with another node',
      labelNames: ['result'],
      registers,
    })
    if (!registry) return
    const gauge = (name: string, help: string, read: () => number) =>
      new Gauge({
        name,
        help,
        registers,
        collect() {
          this.set(read())
        },
      })
    gauge('constellation_catalog_nodes', 'Nodes in the catalog', () => readings.nodes())
    gauge(
      'constellation_catalog_digest',
      'First 48 bits of the digest of the catalog: equal on all nodes once they agree',
      () => readings.digest(),
    )
    gauge('constellation_catalog_services', 'Names of services in the catalog', () => readings.services())
  }
}
