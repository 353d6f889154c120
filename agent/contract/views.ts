import type { FastifyRequest } from 'fastify'
import type { CallOptions, KvOperation } from '../../consensus/client.ts'
import type { ProxyNames } from '../../discovery/dns/proxy-names.ts'
import type { QueryNames } from '../../discovery/dns/query-names.ts'
import type { HostPort } from '../../discovery/host-port.ts'
import type { Shares } from '../../providers/docker/catalog/shares.ts'
import type { SecretsOf } from '../../providers/docker/engine/container.ts'
import type { DockerEngine } from '../../providers/docker/engine/docker-engine.ts'
import type { DockerReport } from '../../providers/docker/report.ts'
import type { DockerSource } from '../../providers/docker/source.ts'
import type { ForwardingObstacle } from '../../providers/forwarding/port.ts'
import type { Fence } from '../../providers/guard/fence.ts'
import type { ForwardedPort } from '../../providers/projects/model/ports/fates.ts'
import type { ClusterZones } from '../../providers/public-dns/keeper/cluster-zones.ts'
import type { DnsResponse, EntranceStatus } from '../../providers/public-dns/keeper/requests.ts'
import type { ServiceCopy } from '../../providers/reach/dialer.ts'
import type { DirectRoutes } from '../../providers/reach/direct/direct-routes.ts'
import type { PortForwarder, ProjectPorts } from '../../providers/reach/forwarding/types.ts'
import type { WriteConfirmer } from '../../providers/reach/gate/types.ts'
import type { Copies } from '../../providers/sources/copies.ts'
import type { SourceRecords } from '../../providers/sources/records.ts'
import type { TargetReport } from '../../providers/sources/source.ts'
import type { CertificateState } from '../../providers/traefik/instance/domain-routers.ts'
import type { GuardLabels } from '../../providers/traefik/logins/guard-definition.ts'
import type { KeptGuards } from '../../providers/traefik/logins/kept-guards.ts'
import type { Poll, PollLog } from '../../providers/traefik/polls/polls.ts'
import type { TargetRules } from '../../providers/traefik/targets/allowed.ts'
import type { Additions } from '../../providers/traefik/view/additions.ts'
import type { TraefikDocument } from '../../providers/traefik/view/served.ts'
import type { Finding } from '../findings/finding.ts'
import type { Disruption } from '../findings/outages.ts'
import type { HttpError } from '../http/base/errors.ts'
import type { IngressHolder, Loss } from './forecast.ts'
import type { LoginViews } from './logins.ts'
import type { NewsSource } from './news.ts'

/**
 * What features show to the core and to each other, grouped by the feature that sets the fields in its `setUp`. A field is absent
 * while its feature is off.
 */
export interface FeatureViews
  extends TraefikViews,
    CertificateViews,
    LoadBalancerViews,
    PublicDnsViews,
    DockerViews,
    ProjectViews,
    SourceViews,
    ReachViews,
    QueryViews {}

/** Set by `features/traefik`. */
interface TraefikViews {
  traefik?: TraefikView
  logins?: LoginViews
  /** The host name under which Traefik serves the web UI and the API; null if there is none. */
  publishedName?: () => string | null
  /** False if every node says that no Traefik polls it. */
  hasTraefik?: () => Promise<boolean>
  /** Says that no host has a Traefik, or may have none. Null if one has, even if it has just stopped or gets its routes from elsewhere. */
  traefikAbsence?: () => Promise<Disruption | null>
  /**
   * Resolves when every Traefik of the cluster routes by what this node has registered, or has had its time for that. Returns whether
   * there are Traefiks and all have confirmed it, so that no pause was needed.
   */
  routesApplied?: (signal: AbortSignal) => Promise<boolean>
  /**
   * The services that are meant to have routes.
   * @param found the findings that tell of servers that fail; without them it tries the servers
   * @param records only the services of these records of projects
   */
  routedServices?: (
    found?: readonly Finding[],
    records?: ReadonlySet<string>,
  ) => Promise<readonly RoutedService[]>
}

/** A service with labels for Traefik. */
export interface RoutedService {
  readonly service: string
  /** The record of the project that runs it. */
  readonly project: string | null
  /** What keeps visitors from it now. */
  readonly disruption: Disruption | null
}

/** Set by `features/certificates`. */
interface CertificateViews {
  traefikAdditions?: TraefikAdditions
  /** Which host names have or get a certificate, as `features/certificates/coverage.ts` explains. */
  certificates?: {
    readonly of: (name: string) => CertificateState
    revision(): number
    lacks(names: readonly string[], signal: AbortSignal): Promise<ReadonlyMap<string, string>>
  }
  /** The names, wildcards too, that the cluster wants to prove by DNS-01. */
  dnsProvenNames?: () => Promise<readonly string[]>
  /** Whether visitors of the Traefik on this host get a warning for a name that the cluster has a valid certificate for. */
  lacksCertificates?: () => boolean
  /** Whether the cluster has certificates, and it is not known yet whether the Traefik on this host serves them. */
  awaitsCertificates?: () => boolean
}

/** Set by `features/load-balancer`. */
interface LoadBalancerViews {
  /** Asks the hosts that can take a floating address which forwarded ports would not answer there. */
  forwardingObstacles?: () => Promise<readonly ForwardingObstacle[]>
  /** The addresses that a provider delivers to a node until the `lb.command` of another host succeeds. */
  addressesStillAt?: (node: string) => readonly string[]
  /** The host that would hold `lb_leader` after a loss. */
  loadBalancerAfter?: (loss: Loss) => IngressHolder | null
  /** Asks the hosts at which visitors arrive what keeps them from every routed application. */
  entryDisruption?: () => Promise<Disruption | null>
}

/** Set by `features/public-dns`. */
interface PublicDnsViews {
  /** The zones that the cluster writes. */
  dnsZones?: Pick<ClusterZones, 'list' | 'changeChallenges'>
  /** The hosts in the records with `public_dns.entrances: all`. */
  entrances?: {
    /** The status of each host as this node sees it; null unless one of its zones follows the entrances. */
    hosts(): readonly EntranceStatus[] | null
    has(node: string): boolean
    /** Only the writer knows what the zones hold. @throws DnsRequestError */
    askWriter(): Promise<Pick<DnsResponse, 'entrances'>>
  }
}

/** Set by `features/docker`. */
interface DockerViews {
  /** The containers of this host and what became of them. */
  docker?: () => DockerReport
  /** The ids of the nodes that could run each run-once service. It is also set on a host without Docker. */
  runOnceClaimants?: () => Promise<ReadonlyMap<string, ReadonlySet<string>>>
  /** The engine of this host, and what follows its containers. Features after `docker` may read it in `setUp`. */
  containers?: { readonly engine: DockerEngine; readonly source: DockerSource; readonly shares: Shares }
  /** Lets guarded projects run on one host at a time. It is set, as early as `containers`, if this host runs projects. */
  fence?: Fence
  /** Where this host reaches a TCP port of the running container of an instance, published or not; else null. */
  containerPlace?: (instance: string, containerPort: number) => HostPort | null
  /** Whether the container of an instance runs and shares the network of its host, and its ports whose host port the engine picks. */
  containerNetwork?: (instance: string) => {
    readonly isHost: boolean
    readonly isRunning: boolean
    readonly chosenPorts: readonly number[]
  } | null
}

/** Set by `features/projects`. */
interface ProjectViews {
  /** The projects whose containers are instances of a service of the catalog. */
  projectsOfService?: (service: string) => readonly string[]
  /** Null while `projects.requests` is off. */
  requestLog?: () => RequestLog | null
  /** The deployed projects whose files give a container this name; null if this node cannot tell. */
  projectsWithName?: (name: string) => Promise<readonly string[] | null>
  /** Lists the guards that the files of deployed projects define, as `PROJECT/@NAME`. */
  guardsInFiles?: () => readonly string[]
  /** The routes that must stay guarded, by project. It is the same map until one changes. */
  keptGuards?: () => ReadonlyMap<string, KeptGuards>
  /** The labels of the definitions in `keptGuards`. `onChange` reports that more were read, and returns the function that ends the listening. */
  guardLabels?: { current(): GuardLabels; onChange(listener: () => void): () => void }
  /** The newer images that people have not been told about. */
  news?: NewsSource
  /** Which ports the projects forward, and where they run. */
  projectPorts?: () => ProjectPorts
  /** The ports of projects that these floating addresses forward. `onChange` returns the function that ends the listening. */
  forwardedPorts?: {
    list(addresses: readonly string[]): Promise<readonly ForwardedPort[]>
    onChange(listener: () => void): () => void
  }
  /** The secrets that the projects of this host have given to a container. */
  projectSecrets?: SecretsOf
  /** The projects that a node still serves and that are about to leave it. A drain waits for them. */
  leavingProjects?: (node: string) => readonly string[]
  /** The projects that a drained node keeps because their standby is unfit or their switchover has failed, each with the reason. */
  keptProjects?: (node: string) => readonly string[]
  /** Ends the backups of this host, and returns the further steps of its shutdown. They pass lines for the journal to `tell`. */
  projectsAtShutdown?: (tell: (line: string) => void) => Promise<ProjectsAtShutdown>
  /** Tells whether a standby would take a project over from this host if its agent stopped. */
  holdsArmedProject?: () => boolean
  /** Set by `features/reboot`. `Agent.handOverAtStop` describes it. */
  handOverAtStop?: (askForTime: (timeoutMs: number) => Promise<void>) => Promise<void>
  /** Where each project, or each group of a split project, serves. */
  hostsOfProjects?: () => readonly ProjectHosts[]
  /** Where clients use the published ports of projects, other than by routes. */
  portsOfProjects?: () => readonly ProjectPort[]
  /** All rollouts and moves, and the running jobs and backups that a drain of the node would cut short, as sentences. */
  projectWork?: (node: string) => readonly string[]
  /** What each project, or each group of a split project, lacks now, and where it would be taken over. */
  projectStandings?: () => readonly ProjectStanding[]
  /** How each project is doing, as `constellation projects` shows it. It asks the hosts. */
  projectStates?: () => Promise<readonly { readonly name: string; readonly state: string }[]>
  /** The projects that follow or mount a source, sorted. Call `projectsGuard` first where a right depends on it. */
  projectsUsing?: (source: string) => string[]
  /**
   * Brings what this node shows of projects and secrets up to date. The operation fails a transaction if a user has changed one
   * since. With `isExclusive` it also makes such a change, or another exclusive one, decide again if that is under way.
   * @throws ConsensusError as `read`
   */
  projectsGuard?: (isExclusive: boolean, call: CallOptions) => Promise<KvOperation>
  /** The value of a secret of `constellation secrets`; null if there is none that this node can read. */
  clusterSecret?: (name: string) => Buffer | null
  /** Whether a secret of `constellation secrets` exists, and no key of this node opens it. */
  isSecretLocked?: (name: string) => boolean
  /** The names of the sealed values of projects that only older versions refer to, or nothing at all. */
  sealedHistory?: () => ReadonlySet<string>
  /** Calls `listener` when `clusterSecret` may answer something else. Returns the function that ends this. */
  onClusterSecrets?: (listener: () => void) => () => void
}

/** Where a project, or a group of a split project, serves. */
export interface ProjectHosts {
  /** `PROJECT/SERVICE` for a group. */
  readonly name: string
  /** The name of its record, which its containers have as a label. */
  readonly record?: string
  readonly project: string
  readonly hosts: readonly string[]
  /** Also has the hosts that run it while they work on a new assignment, as when it is being disarmed. */
  readonly runningOn: readonly string[]
  /** Another host would take the copy of a drained one. */
  readonly canMove: boolean
  readonly failsBack: boolean
}

/** How a project, or a group of a split project, stands. */
export interface ProjectStanding {
  /** `PROJECT/SERVICE` for a group. */
  readonly name: string
  /** A sentence for each copy that does not serve, and for what its standby lacks. It stays the same for as long as that lasts. */
  readonly gaps: readonly string[]
  /** Set while its standby would take over by itself. */
  readonly armed?: { readonly holder: string; readonly standby: string }
  /** Set if it has confirmed writes. */
  readonly confirms?: { readonly holder: string; readonly standby: string }
}

/** A published port of a project at one address. */
export interface ProjectPort extends HostPort {
  /** Such as `192.168.1.250:2222/tcp`. */
  readonly name: string
  readonly project: string
  readonly protocol: 'tcp' | 'udp'
  readonly isDns: boolean
  /** Why an answer there would say nothing about the project; otherwise null. */
  readonly whyUnreachable: string | null
}

/** What becomes of the projects of a host that shuts down. */
export interface ProjectsAtShutdown {
  /** The projects that are on their way to a host that stays, as sentences. */
  toMove(): readonly string[]
  /** The projects whose holders must first become independent of the quorum, as sentences. */
  toDisarm(): readonly string[]
  /** Stops the projects of this host until the agent's next start. On a host that stays up, those that need no lease run on. */
  stop(signal: AbortSignal, isHostStaying: boolean): Promise<void>
  /** Sends the last writes of the stopped projects to their standbys. */
  sendLastWrites(signal: AbortSignal): Promise<void>
}

/** Set by `features/sources`. */
interface SourceViews {
  /** The sources of `constellation files`, what this host has of them, and the folders that follow them here. */
  sources?: {
    readonly records: SourceRecords
    readonly copies: Copies
    readonly targets: {
      set(source: string, report: TargetReport): void
      remove(source: string, folder: string): void
    }
  }
  /** Asks which hosts have the files of these sources. Those that can be fetched again from an origin are left out. */
  holdersOfPushed?: (
    names: readonly string[],
    signal: AbortSignal,
  ) => Promise<ReadonlyMap<string, readonly string[]>>
  /** The names of the sources whose origin needs a secret. */
  sourcesUsing?: (secret: string) => readonly string[]
}

/** Set by `features/reach`. */
interface ReachViews {
  /** What DNS answers below `any`. */
  proxyNames?: ProxyNames
  /** Carries the clients of forwarded ports to their projects. The first call loads its code. */
  portForwarder?: () => PortForwarder
  /** Where the Traefik of this host reaches tunnelled containers without the agent. It is set if this host has Docker. */
  directRoutes?: Pick<DirectRoutes, 'current' | 'tunnelOf'>
  /** Whether only tunnels and direct routes lead to an instance of this node, and none of them has an open connection. */
  isInstanceIdle?: (instance: string) => boolean
  /** Releases the answers that the gate holds. Without it, the gate acknowledges no write. */
  writeConfirmer?: WriteConfirmer
}

/** Set by `features/queries`. */
interface QueryViews {
  /** What DNS answers below `query`. */
  queryNames?: QueryNames
}

/**
 * The routes of the Traefik on this host. `old`: it has some, but gets no news. `none`: nothing shows that it has any.
 * `why` completes "Traefik has no current routes: ".
 */
export type OwnRoutes =
  { readonly state: 'current' } | { readonly state: 'old' | 'none'; readonly why: string }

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

/** What records the requests of projects. */
export interface RequestLog {
  /** Returns `routes` together with what makes a Traefik log the routers of projects. */
  additions(parts: TraefikDocument['parts'], routes: Additions['routes']): Additions['routes']
  /** Hears that the tunnel at this `ip:port` has just led a connection to another copy than its own. */
  noteFallback(server: string, copy: ServiceCopy): void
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
