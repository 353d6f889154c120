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
export interface Setting<From = Config, Value = unknown, Field extends string = string> {
  readonly kind: ValueKind
  /** The default as the documentation shows it. */
  readonly default: string
  /** Null if there is none, or if the code derives it. */
  readonly defaultValue: Value
  /** Where `Given.fields` puts the value; null if the code puts it in its place. */
  readonly field: Field | null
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
  /** What `settings set` says when it gives the setting this value, unless the same command sets that other one. */
  readonly advice?: { readonly value: string; readonly unlessSet: string; readonly text: string }
  /** The value may hold a secret, so listings show only whether it is set. */
  readonly hidden?: boolean
  /** It decides where people send their tokens, so a change for the cluster needs `acl:write` too. */
  readonly needsAclWrite?: boolean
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

/**
 * The settings of one agent, merged from flags, environment, file and defaults, and checked. Frozen. The tables in `sections/`
 * give the meaning, the bounds and the default of each field.
 */
export interface Config {
  readonly node: {
    readonly name: string
    readonly priority: number
    readonly meta: Readonly<Record<string, string>>
  }
  readonly facts: FactsConfig
  readonly cluster: {
    readonly name: string
    /** Path of the cluster key; null = none, which allows a single node only (the mesh does not listen). */
    readonly keyFile: string | null
    readonly join: readonly HostPort[]
    readonly bootstrapExpect: number
    readonly engine: EngineName
    readonly voters: 3 | 5
    readonly leaseReads: boolean
    readonly learners: number
    readonly deadVoterGraceMs: number
    readonly deadLearnerGraceMs: number
    readonly ignoreSettings: boolean
  }
  readonly dataDir: string
  readonly mesh: {
    readonly listen: HostPort
    readonly advertise: HostPort | null
    readonly behindNat: boolean
    readonly connectionsMax: number
    readonly onDemandMax: number
  }
  readonly http: {
    readonly listen: HostPort
    /** Further names under which clients reach this agent; `*.` and a domain for all names below it. */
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
    /** How long answers may be kept, in seconds. */
    readonly ttls: {
      readonly node: number
      /** By name of the service, or by a prefix followed by "*". */
      readonly service: Readonly<Record<string, number>>
      readonly negative: number
    }
    readonly addressesMax: number
    readonly udpAnswersMax: number
    readonly recursors: readonly HostPort[]
    readonly recursorTimeoutMs: number
  }
  readonly kv: {
    readonly valueBytesMax: number
    readonly keysMax: number
    readonly storeBytesMax: number
  }
  /** Sessions made through /v1. */
  readonly sessions: {
    readonly ttlMinMs: number
    readonly ttlFactor: 1 | 2
  }
  readonly access: { readonly required: boolean; readonly keepsSecrets: boolean }
  readonly etcd: EtcdSettings
  /** Checks of this node and its services. */
  readonly checks: {
    readonly scripts: 'off' | 'on'
    readonly dockerSocket: string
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
    readonly keep: number
    readonly directory: string
    /** Public keys of age; none = plain files. */
    readonly recipients: readonly string[]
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
