import type { Registry } from 'prom-client'
import type { ConsensusClient } from '../../consensus/client.ts'
import type { CatalogInstance, MappedCatalog } from '../../discovery/catalog/types.ts'
import { Collector } from '../../runtime/immutable-map.ts'
import { MetricGroup } from '../../runtime/metrics.ts'
import { atOnce } from '../../runtime/steps.ts'

/** Most services with a series of their own. */
export const NAMED_MAX = 200

const STATES = ['passing', 'warning', 'critical', 'maintenance'] as const

type Counts = Record<(typeof STATES)[number], number>

interface Sources {
  readonly client: Pick<ConsensusClient, 'status'>
  readonly catalog: MappedCatalog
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
  const counted = new Collector((instances: readonly CatalogInstance[], name) => [count(name, instances)])
  const all = () => atOnce(counted.from(catalog.byService()))
  const troubled = () => all().filter(({ critical }) => critical > 0)
  raft.readGauge('has_leader', '1 if this node knows a leader', () => Number(client.status().leader !== null))
  services.readGauges(
    'instances',
    'Instances in the cluster: passing, warning, critical, or in maintenance, which includes cordons',
    ['status'],
    () => {
      const each = all()
      return STATES.map((state) => [state, each.reduce((sum, counts) => sum + counts[state], 0)])
    },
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

function count(name: string, instances: readonly CatalogInstance[]): Counts & { readonly name: string } {
  const counts = { name, passing: 0, warning: 0, critical: 0, maintenance: 0 }
  for (const { status, node, checks } of instances) {
    const isTakenOut = node.cordoned || checks.some(({ id }) => /^_(node|service)_maintenance/.test(id))
    counts[isTakenOut ? 'maintenance' : status]++
  }
  return counts
}
