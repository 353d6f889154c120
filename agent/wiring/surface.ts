import type { Logger } from 'pino'
import type { Registry } from 'prom-client'
import { DnsServer } from '../../discovery/dns/server.ts'
import type { ClusterKeyring } from '../../discovery/keyring/cluster-keyring.ts'
import type { ServiceFilesReport } from '../../providers/files/service-files.ts'
import { systemClock } from '../../runtime/clock.ts'
import { ExternalNodes } from '../cluster/external/external-nodes.ts'
import { ForeignCluster } from '../cluster/lease-eligibility/foreign-cluster.ts'
import { PeerNames } from '../cluster/peer-names/peer-names.ts'
import type { ClusterSettings } from '../cluster/settings/cluster-settings.ts'
import type { NodeSettings } from '../cluster/settings/node-settings.ts'
import type { Backups } from '../cluster/snapshot/backups.ts'
import { BackupMetrics } from '../cluster/snapshot/metrics.ts'
import type { Config } from '../config/types.ts'
import type { Codes } from '../findings/catalog.ts'
import type { Findings } from '../findings/findings.ts'
import { AgentReadiness } from '../findings/readiness.ts'
import { KnownHosts } from '../http/base/known-hosts.ts'
import type { FeatureViews } from '../http/collaborators.ts'
import type { DescriptorShares } from '../process/descriptors.ts'
import { isMachineName } from '../process/machine-names.ts'
import type { AccessControl } from '../security/access/access-control.ts'
import type { Revocations } from '../security/revocation/revocations.ts'
import type { RevokedList } from '../security/revocation/revoked-list.ts'
import { ClusterEventLog } from '../telemetry/cluster-events/event-log.ts'
import { ClusterEventSource } from '../telemetry/cluster-events/event-source.ts'
import type { Journal } from '../telemetry/timeline/journal.ts'
import type { Timeline } from '../telemetry/timeline/timeline.ts'
import { composeAccess } from './access.ts'
import { composeBackups } from './backups.ts'
import type { ConsensusParts } from './consensus.ts'
import type { Facts } from './facts.ts'
import { composeFindings } from './findings.ts'
import { composeKeyring, composeRevocations } from './keyring.ts'
import { composeProtection, type Protection, protectionFindings } from './protection.ts'
import { addSettingFindings, composeSettings } from './settings.ts'
import { composeTimeline } from './timeline.ts'

/** The parts of the core that stand on the facts and the replicated state. None is started. */
export interface Surface {
  readonly access: AccessControl
  readonly keyring: ClusterKeyring
  readonly revoked: RevokedList
  readonly revocations: Revocations
  readonly externalNodes: ExternalNodes
  readonly settings: ClusterSettings
  readonly peerNames: PeerNames
  readonly foreign: ForeignCluster
  readonly readiness: AgentReadiness
  readonly findings: Findings
  readonly backups: Backups
  readonly backupMetrics: BackupMetrics
  readonly clusterEvents: ClusterEventLog
  readonly eventSource: ClusterEventSource
  readonly journal: Journal
  readonly timeline: Timeline
  readonly protection: Protection
  /** Under which names HTTP answers. */
  readonly hosts: KnownHosts
  readonly dns: DnsServer
}

/** What the surface needs from the agent itself. */
interface SurfaceCollaborators {
  readonly log: Logger
  readonly logger: (part: string) => Logger
  readonly metrics: Registry
  readonly descriptors: DescriptorShares
  readonly settings: NodeSettings
  readonly codes: Codes
  readonly views: FeatureViews
  /** The state of the service files; null if the agent follows none. */
  readonly files: () => ServiceFilesReport | null
}

/** Builds the surface. */
export function composeSurface(
  config: Config,
  facts: Facts,
  replicated: ConsensusParts,
  collaborators: SurfaceCollaborators,
): Surface {
  const { log, logger, metrics, descriptors } = collaborators
  const { leases, consensus } = replicated
  const { client } = consensus
  const { membership, catalog, events, mesh } = facts
  const { store } = catalog
  const { now, wall } = systemClock
  const externalNodes = new ExternalNodes({ client, catalog: store, log: logger('catalog'), metrics })
  const foreign = new ForeignCluster({ consensus: client, membership, log, now })
  const readiness = new AgentReadiness({
    consensus: client,
    catalog: store,
    mesh,
    externalNodes,
    foreign,
    membership,
    now,
  })
  const clusterEvents = new ClusterEventLog({ wall, log: logger('events') })
  const parts: Omit<Surface, 'findings' | 'revoked' | 'revocations'> = {
    keyring: composeKeyring(facts, { client, log: logger('keyring') }),
    externalNodes,
    settings: composeSettings(collaborators.settings, facts, client),
    peerNames: new PeerNames(config, { client, membership, log }),
    foreign,
    readiness,
    access: composeAccess(config, facts, { client, log: logger('access') }),
    backups: composeBackups(collaborators.settings, facts, client),
    backupMetrics: new BackupMetrics(metrics),
    clusterEvents,
    eventSource: new ClusterEventSource({
      events: clusterEvents,
      membership,
      catalog: store,
      client,
      leases,
      userEvents: events,
      caughtUpIndex: () => readiness.caughtUpIndex,
    }),
    ...composeTimeline(config, facts, { events: clusterEvents, readiness, log: logger('events') }),
    hosts: new KnownHosts(config, isMachineName),
    protection: composeProtection(config, facts, replicated, collaborators),
    dns: new DnsServer(
      { ...config.dns, datacenter: 'dc1', maxConnections: descriptors.dnsClients },
      {
        catalog: store,
        complete: (): boolean => readiness.complete && !parts.access.lacksRules,
        log: logger('dns'),
        metrics,
      },
    ),
  }
  const findings = composeFindings(config, facts, replicated, parts, collaborators)
  findings.add(protectionFindings(config, parts.protection))
  addSettingFindings(findings, collaborators.settings, facts)
  return { ...parts, findings, ...composeRevocations(config, facts, { ...parts, findings }, { client, log }) }
}
