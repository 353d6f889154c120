import type { Logger } from 'pino'
import type { Registry } from 'prom-client'
import { DnsServer } from '../../discovery/dns/server.ts'
import { formatHostPort } from '../../discovery/host-port.ts'
import type { ClusterKeyring } from '../../discovery/keyring/cluster-keyring.ts'
import type { ServiceFilesReport } from '../../providers/files/service-files.ts'
import type { Notifier } from '../../providers/notify/notifier.ts'
import { systemClock } from '../../runtime/clock.ts'
import { DeclaredNodes } from '../cluster/external/external-nodes.ts'
import { ForeignCluster } from '../cluster/lease-eligibility/foreign-cluster.ts'
import { PeerNames } from '../cluster/peer-names/peer-names.ts'
import type { ClusterSettings } from '../cluster/settings/cluster-settings.ts'
import type { Applied, NodeSettings } from '../cluster/settings/node-settings.ts'
import type { Backups } from '../cluster/snapshot/backups.ts'
import { BackupMetrics } from '../cluster/snapshot/metrics.ts'
import type { Config } from '../config/types.ts'
import { composeDocker, type DockerParts } from '../features/docker/part.ts'
import { allLeases } from '../features/docker/run-once-leases.ts'
import { composeNotifier } from '../features/notify/part.ts'
import { composePublicDns, type PublicDnsParts } from '../features/public-dns/part.ts'
import { composeTurns, turnFindings } from '../features/reboot/part.ts'
import type { RebootTurns } from '../features/reboot/reboot-lock.ts'
import { ReloadableTraefik } from '../features/traefik/reloadable-traefik.ts'
import type { Findings } from '../findings/findings.ts'
import { AgentReadiness } from '../findings/readiness.ts'
import { KnownHosts } from '../http/base/known-hosts.ts'
import type { HttpCollaborators } from '../http/collaborators.ts'
import { buildHttpServer } from '../http/server.ts'
import type { DescriptorShares } from '../process/descriptors.ts'
import { Entrances } from '../process/listeners.ts'
import { isMachineName } from '../process/machine-names.ts'
import type { AccessControl } from '../security/access/access-control.ts'
import type { Revocations } from '../security/revocation/revocations.ts'
import type { RevokedList } from '../security/revocation/revoked-list.ts'
import { ClusterEventLog } from '../telemetry/cluster-events/event-log.ts'
import { ClusterEventSource } from '../telemetry/cluster-events/event-source.ts'
import type { LogFeed } from '../telemetry/log-feed.ts'
import type { Journal } from '../telemetry/timeline/journal.ts'
import type { Timeline } from '../telemetry/timeline/timeline.ts'
import { VERSION } from '../version.ts'
import { composeAccess } from './access.ts'
import { composeBackups } from './backups.ts'
import type { Decisions } from './decisions.ts'
import type { Facts } from './facts.ts'
import { composeFindings } from './findings.ts'
import { joinThrough } from './join.ts'
import { composeKeyring, composeRevocations } from './keyring.ts'
import { composeProtection, type Protection, protectionFindings } from './protection.ts'
import { addSettingFindings, composeSettings } from './settings.ts'
import { composeTimeline } from './timeline.ts'

/**
 * The parts that stand on facts and decisions: the interfaces, what they show, and what acts on containers. None is
 * started.
 */
export interface Surface {
  readonly access: AccessControl
  readonly keyring: ClusterKeyring
  readonly revoked: RevokedList
  readonly revocations: Revocations
  readonly declared: DeclaredNodes
  readonly settings: ClusterSettings
  readonly peerNames: PeerNames
  readonly foreign: ForeignCluster
  readonly readiness: AgentReadiness
  readonly findings: Findings
  readonly traefik: ReloadableTraefik | null
  readonly backups: Backups
  readonly backupMetrics: BackupMetrics
  readonly clusterEvents: ClusterEventLog
  readonly eventSource: ClusterEventSource
  readonly journal: Journal
  readonly timeline: Timeline
  readonly protection: Protection
  readonly turns: RebootTurns
  readonly notifier: Notifier
  readonly docker: DockerParts
  readonly publicDns: PublicDnsParts
  /** Under which names `http` answers. */
  readonly hosts: KnownHosts
  readonly http: Entrances
  readonly dns: DnsServer
}

/** What the surface needs from the agent itself. */
interface SurfaceCollaborators extends Pick<HttpCollaborators, 'traceRequests'> {
  readonly log: Logger
  readonly logger: (part: string) => Logger
  readonly metrics: Registry
  readonly descriptors: DescriptorShares
  readonly settings: NodeSettings
  readonly logFeed?: LogFeed
  /** The state of the service files; null if the agent follows none. */
  readonly files: () => ServiceFilesReport | null
  readonly onLeave: () => Promise<void>
  readonly onReload: () => Promise<Applied>
}

/** Builds the surface. */
export function composeSurface(
  config: Config,
  facts: Facts,
  decisions: Decisions,
  collaborators: SurfaceCollaborators,
): Surface {
  const { log, logger, metrics, descriptors } = collaborators
  const { leases, consensus } = decisions
  const { client } = consensus
  const { membership, catalog, events, mesh } = facts
  const { store } = catalog
  const { now, wall } = systemClock
  const declared = new DeclaredNodes({ client, catalog: store, log: logger('catalog'), metrics })
  const foreign = new ForeignCluster({ consensus: client, membership, log, now })
  const readiness = new AgentReadiness({
    consensus: client,
    catalog: store,
    mesh,
    declared,
    foreign,
    membership,
    now,
  })
  const clusterEvents = new ClusterEventLog({ wall, log: logger('events') })
  const parts: Omit<Surface, 'http' | 'findings' | 'turns' | 'notifier' | 'revoked' | 'revocations'> = {
    keyring: composeKeyring(facts, { client, log: logger('keyring') }),
    declared,
    settings: composeSettings(collaborators.settings, facts, client),
    peerNames: new PeerNames(config, { client, membership, log }),
    foreign,
    readiness,
    traefik: composeTraefik(config, facts, decisions, { readiness, log: logger('traefik') }),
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
    protection: composeProtection(config, facts, decisions, collaborators),
    docker: composeDocker(config, facts, { logger, metrics, client, events: clusterEvents }),
    publicDns: composePublicDns(config, facts, decisions, {
      isComplete: () => readiness.complete,
      log: logger('public-dns'),
      metrics,
    }),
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
  const turns = composeTurns(collaborators.settings, facts, decisions, parts, logger('reboot'))
  const shown = { ...parts, turns, findings: composeFindings(config, facts, decisions, parts, collaborators) }
  shown.findings.add(turnFindings(config, turns))
  shown.findings.add(protectionFindings(config, parts.protection))
  addSettingFindings(shown.findings, collaborators.settings, facts)
  const notifier = composeNotifier(facts, decisions, shown, collaborators)
  const all = { ...shown, notifier, ...composeRevocations(config, facts, shown, { client, log }) }
  return { ...all, http: composeHttp(config, facts, decisions, all, collaborators) }
}

function composeTraefik(
  { providers }: Config,
  { catalog, membership }: Facts,
  { consensus, leases }: Decisions,
  { readiness, log }: { readonly readiness: AgentReadiness; readonly log: Logger },
): ReloadableTraefik | null {
  if (providers.traefik === null) return null
  return new ReloadableTraefik(providers.traefik, {
    catalog: catalog.store,
    membership,
    client: consensus.client,
    leases,
    synced: () => readiness.synced(),
    clock: systemClock,
    log,
  })
}

function composeHttp(
  config: Config,
  { mesh, membership, catalog, health, events, reports }: Facts,
  { consensus, leases, moveLease, loadBalancer, migration }: Decisions,
  surface: Omit<Surface, 'http'>,
  { logger, metrics, descriptors, logFeed, traceRequests, files, onLeave, onReload }: SurfaceCollaborators,
): Entrances {
  const { backups, declared, keyring, clusterEvents, traefik, docker, readiness, hosts } = surface
  const http = buildHttpServer(
    { config, version: VERSION, limits: { connectionsMax: descriptors.httpClients } },
    {
      consensus: consensus.client,
      backups,
      access: surface.access,
      membership,
      settings: surface.settings,
      peerNames: surface.peerNames,
      catalog: catalog.store,
      local: catalog.local,
      declared,
      health,
      events,
      keyring,
      ...surface.protection,
      clusterEvents,
      timeline: surface.timeline,
      leases: {
        list: () =>
          allLeases(leases, docker.runOnce?.leases ?? null).map((each) => loadBalancer.describe(each)),
      },
      leaseMoves: { move: moveLease, history: () => leases.history() },
      traefik,
      docker: docker.report,
      turns: surface.turns,
      notifier: surface.notifier,
      revocations: surface.revocations,
      migration,
      reports,
      publicDns: surface.publicDns.orders,
      files,
      dnsAddress: () => (surface.dns.isListening ? formatHostPort(surface.dns.address()) : null),
      readiness,
      findings: surface.findings,
      log: logger('http'),
      metrics,
      ...(logFeed === undefined ? {} : { logFeed }),
      hosts,
      traceRequests,
      operations: {
        leave: onLeave,
        reload: onReload,
        join: (address) => joinThrough(address, { mesh, membership }),
      },
    },
  )
  return new Entrances(
    { ...config, connectionsMax: descriptors.httpClients },
    { ...surface.protection, http },
  )
}
