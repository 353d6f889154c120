import type { EngineName, EtcdSettings } from '../../consensus/client.ts'
import type { HostPort } from '../../discovery/host-port.ts'
import type { TailscaleOptions } from '../../providers/node-facts/tailscale.ts'
import type { WarpOptions } from '../../providers/node-facts/warp.ts'
import type { ConfigProblem } from './errors.ts'
import type { ValueKind } from './values.ts'

/** What the agent finds out about its node. */
export interface FactsConfig {
  /** An address, or auto, interface, echo or off. */
  readonly publicIpv4: string
  readonly publicIpv6: string
  readonly echoServices: readonly string[]
  readonly echoIntervalMs: number
  /** Interface or range of addresses, by the name of the network. */
  readonly networks: Readonly<Record<string, string>>
  readonly networkChecks: Readonly<Record<string, HostPort>>
  /** Null = not watched. */
  readonly tailscale: TailscaleOptions | null
  readonly warp: WarpOptions | null
}

/** Everything there is to say about one setting. */
export interface Setting<Kind extends ValueKind = ValueKind, From = Config> {
  readonly kind: Kind
  /** The default as the documentation shows it. */
  readonly default: string
  /** Flag of `constellation agent`. */
  readonly flag?: string
  /** One sentence for the documentation. */
  readonly doc: string
  /**
   * `cluster`: it has to be equal on all nodes, and `constellation settings` can decide it. Every node stores such a value in
   * plain text, so it is never a secret, the path of one, or the place that one is sent to. `founding`: it counts only while the
   * cluster is made. Without a class it belongs to the node.
   */
  readonly class?: 'cluster' | 'founding'
  /** True if a running agent applies a change; otherwise it takes a restart. */
  readonly reloadable?: boolean
  /** The value in a finished configuration, or in the options of a feature. */
  read(from: From): unknown
}

/** A setting with its dotted path, as written in the YAML file. */
export interface KnownSetting extends Setting {
  readonly path: string
}

/** Settings of the cluster that serve one purpose. The nodes compare theirs group by group. */
export interface SettingGroup {
  /** Completes "the settings of …". */
  readonly name: string
  readonly paths: RegExp
  /** The settings that turn the group on. A node without any of them takes no part, and so cannot deviate. */
  readonly switches: readonly string[]
}

/** The settings of the core and of all features. A key that is not here is an error. */
export interface Schema {
  /** By path, in the order of the documentation. */
  readonly settings: ReadonlyMap<string, KnownSetting>
  /** The groups of the features. */
  readonly groups: readonly SettingGroup[]
}

/** What the features say about the addresses of this node. */
export interface FeatureAddresses {
  /** They move between hosts. The certificate of each node names them, and none is a node's public address. */
  readonly floating: readonly string[]
  /** Further hosts under which others reach this node. */
  readonly advertised: readonly string[]
  /** Whether the node has to find out its public addresses. */
  readonly needsPublic: boolean
}

/** A value and the place it came from: `FILE:LINE`, a variable or a flag. */
export interface FoundValue {
  readonly value: unknown
  readonly where: string
  /** A path as it was written, before it was made absolute. */
  readonly typed?: string
}

/** What a configuration was made from. */
interface Origin {
  readonly schema: Schema
  /** By the path of the setting. The other settings have their defaults. */
  readonly found: ReadonlyMap<string, FoundValue>
  /** Makes the configuration from other values, in the same surroundings. */
  remake(found: Origin['found']): { readonly config: Config; readonly problems: readonly ConfigProblem[] }
}

/** The settings of one agent, merged from flags, environment, file and defaults, and checked. Frozen. */
export interface Config {
  readonly node: {
    /** Unique in the cluster. Defaults to the host name. */
    readonly name: string
    /** 0–1000; lower = preferred as holder of leases. Default 100. */
    readonly priority: number
    readonly meta: Readonly<Record<string, string>>
  }
  readonly facts: FactsConfig
  readonly cluster: {
    /** Default "constellation". Nodes of another name are refused. */
    readonly name: string
    /** Path of the cluster key; null = none, which allows a single node only (the mesh does not listen). */
    readonly keyFile: string | null
    /** Members through which this node finds the cluster. A node with `join` never founds a cluster of its own. */
    readonly join: readonly HostPort[]
    /** How many nodes found the cluster together. Default 1 without `join`, 0 (never) with it. */
    readonly bootstrapExpect: number
    readonly engine: EngineName
    /** How many nodes vote, if the cluster has that many. Default 5. */
    readonly voters: 3 | 5
    readonly leaseReads: boolean
    /** How many of the others are learners; the rest are clients. Default 16. */
    readonly learners: number
    /** A voter silent for this long is replaced. At least 3 s, default 1 minute. */
    readonly deadVoterGraceMs: number
    /** A learner silent for this long is removed. At least 10 s, default 24 hours. */
    readonly deadLearnerGraceMs: number
    /** This node goes by its own values, whatever the cluster has set. Default false. */
    readonly ignoreSettings: boolean
  }
  readonly dataDir: string
  readonly mesh: {
    readonly listen: HostPort
    readonly advertise: HostPort | null
    /** With more members than this, the mesh is partial. Default 128. */
    readonly connectionsMax: number
    /** Most connections besides the permanent ones. Default 512. */
    readonly onDemandMax: number
  }
  readonly http: {
    readonly listen: HostPort
    /** Further names under which clients reach this agent; `*.` and a domain for all names below it. Default none. */
    readonly hosts: readonly string[]
  }
  /** Null without TLS. */
  readonly tls: TlsConfig | null
  /** Path of the unix socket with the HTTP API; null for none. */
  readonly socket: string | null
  readonly audit: AuditConfig
  /** Null stands for the default, which depends on the caller. */
  readonly limits: { readonly requestsPerSecond: number | null; readonly burst: number | null }
  readonly dns: {
    readonly listen: HostPort
    readonly domain: string
    readonly onlyPassing: boolean
    /** How long answers may be kept, in seconds. Default 0. */
    readonly ttls: {
      readonly node: number
      /** By name of the service, or by a prefix followed by "*". */
      readonly service: Readonly<Record<string, number>>
      readonly negative: number
    }
    /** Most addresses of a service in one answer; 0 = all, the default. */
    readonly addressesMax: number
    /** Most answers over UDP without EDNS; 0 = as many as fit, the default. */
    readonly udpAnswersMax: number
    /** Resolvers for names outside the domain. Default none. */
    readonly recursors: readonly HostPort[]
    /** Default 2 s for each. */
    readonly recursorTimeoutMs: number
  }
  readonly kv: {
    /** Largest value of a key in bytes. 1 KiB to 4 MiB, default 512 KiB. */
    readonly valueBytesMax: number
    /** Default 2,000,000. */
    readonly keysMax: number
    /** Of keys, values and sessions together. Default 512 MiB. */
    readonly storeBytesMax: number
  }
  /** Sessions made through /v1. */
  readonly sessions: {
    /** Shortest TTL that is accepted. At least 1 s, default 10 s. */
    readonly ttlMinMs: number
    /** A session ends when it has not been renewed for its TTL times this factor. 1 or 2, default 2. */
    readonly ttlFactor: 1 | 2
  }
  /** `required`: this node denies by default, whatever the cluster says. */
  readonly access: { readonly required: boolean }
  readonly etcd: EtcdSettings
  /** Checks of this node and its services. */
  readonly checks: {
    /** Whether services registered over HTTP may have checks that run programs, as scripts or in containers. Default off. */
    readonly scripts: 'off' | 'on'
    /** Socket of the Docker engine that runs checks in containers. */
    readonly dockerSocket: string
    /** Shortest time that a service is critical before it is deregistered for that. At least 1 s, default 1 minute. */
    readonly deregisterMinMs: number
  }
  readonly tracing: {
    /** Where spans are posted; null = no traces. */
    readonly url: string | null
    readonly samplePercent: number
    readonly headersFile: string | null
  }
  readonly log: {
    readonly level: 'fatal' | 'error' | 'warn' | 'info' | 'debug' | 'trace'
    readonly format: 'auto' | 'json' | 'pretty'
  }
  /** Snapshots this node saves by itself; null = none. */
  readonly snapshots: {
    readonly everyMs: number
    /** How many files are kept. Default 24. */
    readonly keep: number
    /** Default "snapshots" in the data directory. */
    readonly directory: string
  } | null
  readonly providers: {
    /** The folder of files from which services are registered; null = none. */
    readonly files: { readonly directory: string } | null
  }
  /** The options of each feature, by its `FeatureSettings`. `optionsOf` reads them with their type. */
  readonly features: ReadonlyMap<object, unknown>
  readonly addresses: FeatureAddresses
  /** The file the settings came from, for a reload; null = none. */
  readonly file: string | null
  readonly origin: Origin
}

/** How the HTTP API is served over TLS. */
export interface TlsConfig {
  /** Paths of the certificate and its key; null if the cluster makes them. */
  readonly files: { readonly cert: string; readonly key: string } | null
  readonly names: readonly string[]
  readonly lifetimeMs: number
  /** Null if `http.listen` speaks HTTPS. */
  readonly listen: HostPort | null
  readonly clientCaFile: string | null
  readonly clientAuth: 'required' | 'optional'
  /** The role for each name in the certificate of a client. */
  readonly clientRoles: Readonly<Record<string, string>>
}

/** Where the audit log goes. */
export interface AuditConfig {
  /** `auto`: to the file while access control is on. */
  readonly to: 'auto' | 'file' | 'journal' | 'off'
  readonly file: string
  readonly fileBytesMax: number
  readonly files: number
  readonly whenFull: 'stop_record' | 'stop_writes'
}
