import type { Registry } from 'prom-client'
import type { ConsensusClient } from '../../consensus/client.ts'
import type { Catalog, CatalogInstance, CheckStatus } from '../../discovery/catalog/types.ts'
import { MetricGroup } from '../../runtime/metrics.ts'

/** Most services with a series of their own. */
const NAMED_MAX = 200

type Counts = Record<CheckStatus | 'maintenance', number>

interface Sources {
  readonly client: Pick<ConsensusClient, 'status'>
  readonly catalog: Pick<Catalog, 'services' | 'instances'>
  /** False while a token for the metrics does not give the right to know the services. */
  readonly mayNameServices: () => boolean
}

/** Registers the metrics about the leader and the services. They are worked out at each scrape. */
export function collectClusterMetrics(
  registry: Registry,
  { client, catalog, mayNameServices }: Sources,
): void {
  const raft = new MetricGroup(registry, 'constellation_raft_')
  const services = new MetricGroup(registry, 'constellation_catalog_')
  const names = (): string[] => [...catalog.services().keys()]
  const troubled = (): (Counts & { name: string })[] =>
    names()
      .map((name) => ({ name, ...count(catalog.instances(name)) }))
      .filter(({ critical }) => critical > 0)
  raft.readGauge('has_leader', '1 if this node knows a leader', () => Number(client.status().leader !== null))
  services.readGauges(
    'instances',
    'Instances in the cluster: passing, warning, critical, or in maintenance, which includes cordons',
    ['status'],
    () => Object.entries(count(names().flatMap((name) => catalog.instances(name)))),
  )
  services.readGauge(
    'services_down',
    'Services with a critical instance and no usable one',
    () => troubled().filter(({ passing, warning }) => passing + warning === 0).length,
  )
  services.readGauges(
    'critical_instances',
    'Critical instances of each service that has some. Empty with access control, which guards their names',
    ['service'],
    () =>
      mayNameServices()
        ? troubled()
            .slice(0, NAMED_MAX)
            .map(({ name, critical }) => [name, critical])
        : [],
  )
}

function count(instances: readonly CatalogInstance[]): Counts {
  const counts = { passing: 0, warning: 0, critical: 0, maintenance: 0 }
  for (const { status, node, checks } of instances) {
    const isTakenOut = node.cordoned || checks.some(({ id }) => /^_(node|service)_maintenance/.test(id))
    counts[isTakenOut ? 'maintenance' : status]++
  }
  return counts
}
