import type { Registry } from 'prom-client'
import { MetricGroup } from '../../runtime/metrics.ts'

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

/** The metrics of the catalog. Without a registry they are not published. */
export function createCatalogMetrics(
  registry: Registry | undefined,
  readings: { nodes(): number; services(): number; digest(): number },
) {
  const catalog = new MetricGroup(registry, 'constellation_catalog_')
  catalog.readGauge('nodes', 'Nodes in the catalog', () => readings.nodes())
  catalog.readGauge(
    'digest',
    'First 48 bits of the digest of the catalog: equal on all nodes once they agree',
    () => readings.digest(),
  )
  catalog.readGauge('services', 'Names of services in the catalog', () => readings.services())
  return {
    rejected: catalog.counter(
      'rejected_total',
      'Catalog messages or records that were received and rejected, by reason',
      ['reason'],
    ),
    deltas: catalog.counter('deltas_applied_total', 'Gossiped changes of other nodes that were applied'),
    fetches: catalog.counter('fetches_total', 'Whole records requested from other nodes', ['result']),
    exchanges: catalog.counter('exchanges_total', 'Comparisons of the catalog with another node', ['result']),
  } as const
}

export type CatalogMetrics = ReturnType<typeof createCatalogMetrics>
