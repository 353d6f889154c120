import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { Logger } from 'pino'
import type { Registry } from 'prom-client'
import type { TSchema } from 'typebox'
import type {
  CallOptions,
  ConsensusClient,
  EngineName,
  KvOperation,
  LeaseInfo,
  LeaseTenure,
} from '../../consensus/client.ts'
import type { DigestedCatalog } from '../../discovery/catalog/digest.ts'
import type { Catalog, LocalCatalog, MappedCatalog } from '../../discovery/catalog/types.ts'
import type { ProxyNames } from '../../discovery/dns/proxy-names.ts'
import type { QueryNames } from '../../discovery/dns/query-names.ts'
import type { UserEvents } from '../../discovery/events/types.ts'
import type { HealthRunner } from '../../discovery/health/types.ts'
import type { HostPort } from '../../discovery/host-port.ts'
import type { Keys } from '../../discovery/keyring/types.ts'
import type { Membership } from '../../discovery/membership/types.ts'
import type { NodeReports } from '../../discovery/mesh/reports.ts'
import type { Shares } from '../../providers/docker/catalog/shares.ts'
import type { SecretsOf } from '../../providers/docker/engine/container.ts'
import type { DockerEngine } from '../../providers/docker/engine/docker-engine.ts'
import type { DockerReport } from '../../providers/docker/report.ts'
import type { DockerSource } from '../../providers/docker/source.ts'
import type { Fence } from '../../providers/guard/fence.ts'
import type { ClusterZones } from '../../providers/public-dns/keeper/cluster-zones.ts'
import type { ServiceFilesReport } from '../../providers/service-files/service-files.ts'
import type { Copies } from '../../providers/sources/copies.ts'
import type { SourceRecords } from '../../providers/sources/records.ts'
import type { TargetReport } from '../../providers/sources/source.ts'
import type { Poll, PollLog } from '../../providers/traefik/polls/polls.ts'
import type { TargetRules } from '../../providers/traefik/targets/allowed.ts'
import type { Additions } from '../../providers/traefik/view/additions.ts'
import type { TraefikDocument } from '../../providers/traefik/view/served.ts'
import type { PeerNames } from '../cluster/peer-names/peer-names.ts'
import type { Revocations } from '../cluster/revocation/revocations.ts'
import type { ClusterSettings } from '../cluster/settings/cluster-settings.ts'
import type { Applied } from '../cluster/settings/node-settings.ts'
import type { Backups } from '../cluster/snapshot/backups.ts'
import type { Config } from '../config/types.ts'
import type { Findings } from '../findings/findings.ts'
import type { AccessControl } from '../security/access/access-control.ts'
import type { SecretStore } from '../security/access/state/kept-secrets.ts'
import type { AuditLog } from '../security/audit/audit-log.ts'
import type { ClusterAudit } from '../security/audit/cluster-audit.ts'
import type { RequestLimits } from '../security/limits/request-limits.ts'
import type { Https } from '../security/tls/https.ts'
import type { ClusterEventLog } from '../telemetry/cluster-events/event-log.ts'
import type { LogFeed } from '../telemetry/log-feed.ts'
import type { Timeline } from '../telemetry/timeline/timeline.ts'
import type { HttpError } from './base/errors.ts'
import type { KnownHosts } from './base/known-hosts.ts'
import type { StoreQuota } from './consul/store/quota.ts'
import type { ParkingLot } from './reads/blocking.ts'
import type { KeyListings } from './reads/key-listings.ts'
import type { SharedRenders } from './reads/shared-renders.ts'
import type { RouteSpec } from './route-table.ts'

/**
 * The routes of the Traefik on this host. `old`: it has some, but gets no news. `none`: nothing shows that it has any.
 * `why` completes "Traefik has no current routes: ".
 */
export type OwnRoutes =
  | { readonly state: 'current' }
  | { readonly state: 'old' | 'none'; readonly why: string }

/** What the web UI, the findings and the traces need to know about the document that Traefik polls. */
interface TraefikView {
  /** The latest document that can be had without holding up the agent. Ask `latest` first. */
  current(): TraefikDocument
  /** The document with every change from before the call. The agent works on meanwhile. */
  latest(): Promise<TraefikDocument>
  /** Where labels may send Traefik. */
  targetRules(): TargetRules
  /** Who polled last. */
  readonly polls: Pick<PollLog, 'list'>
  /** When a Traefik last got a document here. `etag`: that of `current` if it still has the latest; else null. */
  lastFetch(): { readonly agoMs: number; readonly etag: string | null } | null
  /** `routes` is null if this host has no Traefik that polls this agent. */
  readonly own: { routes(): OwnRoutes | null }
  /** Whether a Traefik has asked this agent lately. */
  isPolled(): boolean
  /** For how long no Traefik has asked this agent for routes. */
  unpolledMs(): number
  /** How long a change of the catalog may wait before it is in the document. */
  readonly settleMs: number
}

/** What a poller gets beside the routes of the catalog. */
export interface TraefikAdditions {
  keys(request: FastifyRequest): Poll['keys']
  /** Why it may not have what it asks for; null if it may. */
  refusal(request: FastifyRequest): HttpError | null
  /** Why `of` would lack something that it asks for; null if nothing is missing. */
  lack(request: FastifyRequest): string | null
  /** Cheap while nothing changes. */
  of(request: FastifyRequest): Additions
}

/** What features show to the core. Each is absent while its feature is off. */
export interface FeatureViews {
  traefik?: TraefikView
  traefikAdditions?: TraefikAdditions
  /** Resolves when every Traefik of the cluster routes by what this node has registered, or has had its time for that. */
  routesApplied?: (signal: AbortSignal) => Promise<void>
  /** The zones that the cluster writes. */
  dnsZones?: Pick<ClusterZones, 'list' | 'changeChallenges'>
  /** The names, wildcards too, that the cluster wants to prove by DNS-01. */
  dnsProvenNames?: () => Promise<readonly string[]>
  /** Whether visitors of the Traefik on this host get a warning for a name that the cluster has a valid certificate for. */
  lacksCertificates?: () => boolean
  /** The containers of this host and what became of them. */
  docker?: () => DockerReport
  /** The engine of this host, and what follows its containers. Features after `docker` may read it in `setUp`. */
  containers?: { readonly engine: DockerEngine; readonly source: DockerSource; readonly shares: Shares }
  /** The secrets that the projects of this host have given to a container. */
  projectSecrets?: SecretsOf
  /** Lets guarded projects run on one host at a time. It is set, as early as `containers`, if this host runs projects. */
  fence?: Fence
  /** The projects that a node still serves and that are about to leave it. A drain waits for them. */
  leavingProjects?: (node: string) => readonly string[]
  /** The sources of `constellation files`, what this host has of them, and the folders that follow them here. */
  sources?: {
    readonly records: SourceRecords
    readonly copies: Copies
    readonly targets: {
      set(source: string, report: TargetReport): void
      remove(source: string, folder: string): void
    }
  }
  /** The projects that follow or mount a source, sorted. Call `projectsGuard` first where a right depends on it. */
  projectsUsing?: (source: string) => string[]
  /** The value of a secret of `constellation secrets`; null if there is none that this node can read. */
  clusterSecret?: (name: string) => Buffer | null
  /** Whether a secret of `constellation secrets` exists, and no key of this node opens it. */
  isSecretLocked?: (name: string) => boolean
  /** The names of the sealed values of projects that only older versions refer to, or nothing at all. */
  sealedHistory?: () => ReadonlySet<string>
  /** Calls `listener` when `clusterSecret` may answer something else. Returns the function that ends this. */
  onClusterSecrets?: (listener: () => void) => () => void
  /** The names of the sources whose origin needs a secret. */
  sourcesUsing?: (secret: string) => readonly string[]
  /**
   * Brings what this node shows of projects and secrets up to date. The operation fails a transaction if a user has changed one
   * since. With `isExclusive` it also makes such a change, or another exclusive one, decide again if that is under way.
   * @throws ConsensusError as `read`
   */
  projectsGuard?: (isExclusive: boolean, call: CallOptions) => Promise<KvOperation>
  /** What DNS answers below `any`. */
  proxyNames?: ProxyNames
  /** What DNS answers below `query`. */
  queryNames?: QueryNames
  /** Where this host reaches a TCP port of the running container of an instance, published or not; else null. */
  containerPlace?: (instance: string, containerPort: number) => HostPort | null
  /** Whether the container of an instance runs and shares the network of its host, and its ports whose host port the engine picks. */
  containerNetwork?: (instance: string) => {
    readonly isHost: boolean
    readonly isRunning: boolean
    readonly chosenPorts: readonly number[]
  } | null
}

/** A field that a feature adds to /api/v1/status. */
export interface StatusField {
  readonly name: string
  readonly schema: TSchema
  /** The value, or a promise of it. Undefined leaves the field out. */
  read(): unknown
}

/** What the features add to the HTTP interface. */
export interface FeatureInterfaces {
  readonly routes: readonly RouteSpec[]
  readonly status: readonly StatusField[]
  readonly views: Readonly<FeatureViews>
}

/** Whether this node is fit to serve, and why not. */
interface Readiness {
  ready(): boolean
  /** One short sentence for each reason why it is not ready; empty when it is. */
  reasons(): readonly string[]
  /** True once this node knows the catalog as far as it can. */
  readonly complete: boolean
  /** Waits until `complete`, at most `ms`. Resolves with false if it is not complete by then. */
  whenComplete(ms: number, signal: AbortSignal): Promise<boolean>
  /** False when only a restart can help. */
  alive(): boolean
}

/** What an operator can tell the whole agent to do. */
interface Operations {
  /**
   * Leaves the cluster on purpose. It must not wait for the HTTP server to close, because that waits for the request that asked.
   */
  leave(): Promise<void>
  /** Reads the configuration again. Rejects with a sentence for the operator. */
  reload(): Promise<Applied>
  /** Connects to the member at `host:port`. Rejects with a sentence for the operator. */
  join(address: string): Promise<void>
}

/** What became of the request to move to another consensus backend. */
export interface Migrated {
  readonly outcome: 'moved' | 'possible' | 'already'
  /** How long this node could not commit anything; 0 without a move. */
  readonly pauseMs: number
  /** Names of the nodes that were not asked because they are down. */
  readonly absent: readonly string[]
}

/** Everything the HTTP interface needs from the rest of the agent. */
export interface HttpCollaborators {
  readonly consensus: ConsensusClient
  /** Saves all keys of the store at once, and puts them back. */
  readonly backups: Pick<Backups, 'save' | 'restore'>
  readonly membership: Membership
  /** Names of nodes that the membership may have forgotten. */
  readonly peerNames?: Pick<PeerNames, 'get'>
  readonly catalog: Catalog & DigestedCatalog & MappedCatalog
  readonly local: LocalCatalog
  /** Copies declarations into the catalog. `settled` resolves when the catalog shows all that this node has applied. */
  readonly externalNodes: { settled(): Promise<void> }
  readonly health: HealthRunner
  readonly events: UserEvents
  readonly settings: ClusterSettings
  readonly keyring: Keys
  readonly secrets: SecretStore
  readonly https: Pick<Https, 'report' | 'authority'>
  /** The audit log of this node. */
  readonly auditLog: AuditLog
  /** Reads the records of all nodes. */
  readonly audit: Pick<ClusterAudit, 'search'>
  readonly requestLimits: RequestLimits
  /** What happened in the cluster, as this node saw it. */
  readonly clusterEvents: Pick<ClusterEventLog, 'sequence' | 'after' | 'latest' | 'onEvent'>
  readonly timeline: Pick<Timeline, 'read'>
  readonly leases: { list(): readonly LeaseInfo[] }
  readonly reports: Pick<NodeReports, 'offer' | 'ask'>
  readonly revocations: Pick<Revocations, 'list' | 'revoke'>
  /** Moves the cluster to an engine; with `isDryRun` it only checks that it could. @throws ConsensusError */
  readonly migration: { run(to: EngineName, isDryRun: boolean): Promise<Migrated> }
  readonly leaseMoves: {
    /** Passes a lease to the node of this name, or with null to any other. @throws ConsensusError */
    move(name: string, to: string | null, options: CallOptions): Promise<LeaseInfo>
    history(): Promise<readonly LeaseTenure[]>
  }
  readonly features: FeatureInterfaces
  /** What became of the service files; null while no folder is watched. */
  readonly files?: () => ServiceFilesReport | null
  /** Where the DNS server listens, as host:port; null while it does not. */
  readonly dnsAddress?: () => string | null
  readonly readiness: Readiness
  readonly findings: Pick<Findings, 'examine' | 'subscribe'>
  readonly log: Logger
  readonly metrics: Registry
  /** The lines of the log as they are written. */
  readonly logFeed?: LogFeed
  /** Adds the hooks that make spans; absent while tracing is off. */
  readonly traceRequests?: ((app: FastifyInstance) => void) | undefined
  readonly operations: Operations
  /** The names under which this agent is reached. */
  readonly hosts: KnownHosts
  /** Who may do what. */
  readonly access: AccessControl
}

/** What the routes of every group get. */
export interface HttpContext extends HttpCollaborators {
  /** Replaced when settings change, so read it for each request. */
  config: Config
  readonly version: string
  /** Where blocking queries wait. */
  readonly parking: ParkingLot
  /** Rendered lists that several replies share. */
  readonly renders: SharedRenders
  readonly listings: KeyListings
  /** Proposes the writes that can grow the store. */
  readonly quota: StoreQuota
}

/** What the routes of a group that only reads the catalog get. */
export type CatalogContext = Omit<HttpContext, 'catalog'> & { readonly catalog: Catalog }
