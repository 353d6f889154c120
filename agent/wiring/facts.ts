import { GossipCatalog } from '../../discovery/catalog/gossip-catalog.ts'
import { GossipEvents } from '../../discovery/events/gossip-events.ts'
import { ResultStore } from '../../discovery/health/result-store.ts'
import { CheckRunner } from '../../discovery/health/runner.ts'
import { formatHostPort } from '../../discovery/host-port.ts'
import { RingStore } from '../../discovery/keyring/ring-store.ts'
import { SwimMembership } from '../../discovery/membership/swim-membership.ts'
import { readClusterKey } from '../../discovery/mesh/handshake/cluster-key.ts'
import { Libp2pMesh } from '../../discovery/mesh/libp2p-mesh.ts'
import { DEFAULT_LIMITS } from '../../discovery/mesh/limits.ts'
import { NodeReports } from '../../discovery/mesh/reports.ts'
import { mayResume, resultBeforeFirstLook } from '../../providers/docker/catalog/checks.ts'
import { systemInterfaces } from '../../providers/node-facts/interfaces.ts'
import { FactMonitor } from '../../providers/node-facts/monitor.ts'
import { systemClock } from '../../runtime/clock.ts'
import { OWN_LEVEL } from '../cluster/levels/table.ts'
import { notedAddresses } from '../cluster/own-address/project-addresses.ts'
import { readPeerNames } from '../cluster/peer-names/peer-names.ts'
import { SelfDescription } from '../cluster/self-description.ts'
import { ClusterBoundary } from '../security/access/cluster-boundary.ts'
import type { AgentContext } from './context.ts'
import { factSources } from './node-facts.ts'

/** The parts that know the other nodes and what runs where. None is started. */
export interface DiscoveryParts extends AgentContext {
  readonly self: SelfDescription
  readonly ring: RingStore
  readonly mesh: Libp2pMesh
  readonly reports: NodeReports
  readonly membership: SwimMembership
  readonly boundary: ClusterBoundary
  readonly catalog: GossipCatalog
  readonly monitor: FactMonitor
  readonly health: CheckRunner
  readonly events: GossipEvents
}

/** Builds these parts. @throws MeshError, KeyringError, CatalogError and others, each with a sentence for the operator */
export async function composeFacts(context: AgentContext): Promise<DiscoveryParts> {
  const { config, logger, metrics, descriptors, address } = context
  const { dataDir, cluster, node } = config
  const fileKey = cluster.keyFile === null ? null : await readClusterKey(cluster.keyFile)
  const ring = await RingStore.open({ dataDir, fileKey }, { log: logger('keyring') })
  const { connectionsMax, onDemandMax } = config.mesh
  const relayedMax = Math.min(DEFAULT_LIMITS.relayedMax, descriptors.carried.relayed)
  const mesh = await Libp2pMesh.create(
    {
      dataDir,
      clusterName: cluster.name,
      keys: ring.keys(),
      listen: config.mesh.listen,
      advertise: config.mesh.advertise,
      behindNat: config.mesh.behindNat,
      level: OWN_LEVEL,
      limits: { connectionsMax, onDemandMax, relayedMax },
    },
    { log: logger('mesh'), metrics },
  )
  const self = new SelfDescription(config, { ring })
  const membership = new SwimMembership(
    {
      name: node.name,
      meta: self.meta({ clusterId: null }),
      dataDir,
      join: cluster.join.map(formatHostPort),
      alsoTry: await placesAfterMove(context, mesh.id),
      timings: { connectionsMax },
    },
    { mesh, log: logger('membership'), metrics },
  )
  membership.onChange(({ id, status }) => {
    if (id !== mesh.id && status === 'alive') address?.met()
  })
  const results = new ResultStore({ dataDir }, { log: logger('health') })
  await results.load()
  const catalog = new GossipCatalog(
    { name: node.name, address: mesh.advertise, meta: node.meta, dataDir },
    {
      mesh,
      membership,
      log: logger('catalog'),
      metrics,
      lastResult: (id) => results.get(id) ?? resultBeforeFirstLook(id),
    },
  )
  const { local, store } = catalog
  const monitor = composeMonitor(context, local)
  const { dockerSocket, scripts } = config.checks
  const health = new CheckRunner(
    { dataDir, dockerSocket, scripts: scripts === 'on', queue: descriptors.checks },
    { local, catalog: store, results, mayResume, log: logger('health'), metrics },
  )
  const events = new GossipEvents({ mesh, local, log: logger('events'), metrics })
  return {
    ...context,
    self,
    ring,
    mesh,
    membership,
    boundary: composeBoundary({ mesh, membership, catalog }),
    catalog,
    monitor,
    health,
    events,
    reports: new NodeReports({ mesh }),
  }
}

/**
 * Where a node that has moved looks for the others, since they cannot find it. The membership has forgotten those that stopped
 * before it did. One that has swapped addresses with it is at its former address.
 */
async function placesAfterMove({ address, config }: AgentContext, self: string): Promise<readonly string[]> {
  const former = address?.former ?? null
  if (former === null) return []
  const peers = await readPeerNames(config.dataDir).catch(() => null)
  const others = [...(peers?.values() ?? [])].flatMap((peer) => (peer.id === self ? [] : peer.address))
  return others.length === 0 ? [] : [...others, formatHostPort({ ...config.mesh.listen, host: former })]
}

function composeBoundary({
  mesh,
  membership,
  catalog,
}: Pick<DiscoveryParts, 'mesh' | 'membership' | 'catalog'>): ClusterBoundary {
  const boundary = new ClusterBoundary(mesh.id, membership)
  boundary.onChange((changed) => {
    const ids = changed === mesh.id ? membership.members().map(({ id }) => id) : [changed]
    for (const id of ids) catalog.store.setHidden(id, !boundary.sharesFacts(id))
  })
  return boundary
}

function composeMonitor(
  { config, logger, metrics }: AgentContext,
  local: GossipCatalog['local'],
): FactMonitor {
  const { needsPublic: hasZone, floating } = config.addresses
  const sources = factSources({ ...config.facts, hasZone, floating }, () => {
    const ofProjects = notedAddresses(config.dataDir).map(({ address }) => address)
    return systemInterfaces().filter(({ address }) => !ofProjects.includes(address))
  })
  return new FactMonitor(
    { dataDir: config.dataDir },
    {
      sources,
      publish: (facts) => local.setFacts(facts),
      timers: systemClock,
      log: logger('facts'),
      metrics,
    },
  )
}
