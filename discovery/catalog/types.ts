import type { ImmutableMap } from '../../runtime/immutable-map.ts'
import type { PeerId } from '../mesh/types.ts'

/** State of a check. The status of an instance is the worst of its checks. */
export type CheckStatus = 'passing' | 'warning' | 'critical'

/** A health check and its last result. */
export interface HealthCheck {
  readonly id: string
  readonly name: string
  readonly status: CheckStatus
  readonly notes: string
  /** Cut to 4,096 characters. */
  readonly output: string
  /** Id of the service instance it belongs to; "" for a check of the node. */
  readonly serviceId: string
  readonly type: string
  /** As registered, in Go's duration format; "" if none. */
  readonly interval: string
  readonly timeout: string
  /** Of a maintenance check: a project has begun it to send the requests to another version, and no operator has. */
  readonly isSetAside?: true
  /** The definition of a declared check. This agent does not run it. */
  readonly definition?: Readonly<Record<string, unknown>>
}

/** Where others reach one port of an instance. */
export interface Endpoint {
  /** Unique in its instance, such as `80/tcp`. */
  readonly name: string
  readonly protocol: 'tcp' | 'udp'
  /** The port the program listens on in its container. Without a container it equals `port`. */
  readonly containerPort: number
  /** "" = the address of the instance. */
  readonly address: string
  /** 0 if `problem` is set. */
  readonly port: number
  /** Why nobody but its own host can reach it, for people to read. */
  readonly problem?: string
  /** With `problem`: the port is not published at all. */
  readonly isUnpublished?: true
  /** With `problem`: the port is published only on this loopback address. */
  readonly loopback?: { readonly host: string; readonly port: number }
}

/** A local address at which the agent of every host takes connections to one TCP port of an instance. Its owner chooses it. */
export interface Tunnel {
  /** The port the program listens on. */
  readonly containerPort: number
  readonly address: string
  readonly port: number
  /** Only for a port with an HTTP route. A connection to this port goes to an equal copy if this one cannot be connected. */
  readonly retryPort?: number
  /** Why others cannot connect directly; with `encryption` they could, and with `gate` they must not. Readers must expect words of later releases. */
  readonly why: 'unpublished' | 'nat' | 'encryption' | 'gate' | (string & {})
}

/** Where an instance comes from. Absent if it was registered through the API. */
export interface InstanceSource {
  readonly kind: 'docker' | 'file'
  /** Id of the container, or path of the file. */
  readonly id: string
  /** Name of the container or of the file. */
  readonly name: string
}

/** Where a node or an instance runs. Only shown in answers. */
export interface Locality {
  readonly region: string
  readonly zone: string
}

/** One copy of a service on one node. */
export interface ServiceInstance {
  /** Unique on its node. */
  readonly id: string
  readonly name: string
  readonly tags: readonly string[]
  /** "" = the address of its node. */
  readonly address: string
  readonly port: number
  readonly meta: Readonly<Record<string, string>>
  readonly weights: { readonly passing: number; readonly warning: number }
  readonly enableTagOverride: boolean
  readonly taggedAddresses: Readonly<Record<string, { readonly address: string; readonly port: number }>>
  /** Labels of the source that views read, such as `traefik.*` and `constellation.*`. */
  readonly labels?: Readonly<Record<string, string>>
  /** All its ports. Absent: only `port`. */
  readonly endpoints?: readonly Endpoint[]
  readonly tunnels?: readonly Tunnel[]
  readonly source?: InstanceSource
  /** Registered as speaking the protocol of Consul's service mesh. Only shown in answers. */
  readonly connectNative?: true
  /** The tags it was registered with, while `tags` are those that somebody set through the catalog. */
  readonly registeredTags?: readonly string[]
  readonly locality?: Locality
}

/** Orders the records of one owner: a restart raises the incarnation, each change the sequence. No wall clock is involved. */
export interface RecordVersion {
  readonly incarnation: number
  readonly sequence: number
}

/** Something a node has found out about itself, with the result of its last check. */
export interface NodeFact {
  readonly status: CheckStatus
  /** IP addresses that the node has there. */
  readonly addresses: readonly string[]
  /** How the node knows, or what is wrong; for people to read. */
  readonly output: string
  /** Where a public address comes from: `setting`, `interface` or `echo`. */
  readonly source?: string
  /** When it ends unless somebody renews it, in RFC 3339. */
  readonly expires?: string
}

/** By name: `public_ipv4`, `public_ipv6`, `tailscale`, `warp`, `network:NAME`. */
export type NodeFacts = Readonly<Record<string, NodeFact>>

/** Everything that runs on one node. Only that node writes it. */
export interface NodeRecord {
  readonly id: PeerId
  readonly name: string
  /** Host part of its mesh address, used for services without an address of their own. */
  readonly address: string
  readonly version: RecordVersion
  readonly meta: Readonly<Record<string, string>>
  /** Absent if the node tells none. */
  readonly facts?: NodeFacts
  /** By instance id. */
  readonly services: ReadonlyMap<string, ServiceInstance>
  /** By check id. */
  readonly checks: ReadonlyMap<string, HealthCheck>
  /** Set if declarations were added to this record: the record without them. */
  readonly reported?: NodeRecord
  /** Set on a node without an agent: further declared data. */
  readonly declared?: {
    /** UUID it was declared with; "" if none. */
    readonly uuid: string
    readonly taggedAddresses: Readonly<Record<string, string>>
    readonly locality?: Locality
  }
}

/**
 * What an operator or a program has declared about a node: a decision, not a fact. It represents a host without an agent, or adds
 * to the record of a host with one.
 */
export interface DeclaredNode {
  readonly name: string
  readonly uuid: string
  readonly address: string
  readonly taggedAddresses: Readonly<Record<string, string>>
  readonly meta: Readonly<Record<string, string>>
  readonly locality?: Locality
  /** False if only services or checks were declared, not the node. Then they are shown only if a member has the name. */
  readonly stands: boolean
  readonly services: ReadonlyMap<string, ServiceInstance>
  readonly checks: ReadonlyMap<string, HealthCheck>
}

/** Create and modify index of an object in this node's catalog. Local to the node and to one run of its agent. */
export interface Indexed {
  readonly createIndex: number
  readonly modifyIndex: number
}

/** A node of the catalog, with the verdict of the membership (`alive` includes suspect). */
export interface CatalogNode extends Indexed {
  readonly record: NodeRecord
  /** True for a node without an agent: nobody watches it. */
  readonly alive: boolean
  /** True if the node gets no new traffic. */
  readonly cordoned: boolean
  /** Indexes of its checks and its instances' checks, by check id. Absent: those of the node. */
  readonly checkIndexes?: ReadonlyMap<string, Indexed>
}

/** An instance joined with its node and every check that affects it. */
export interface CatalogInstance extends Indexed {
  readonly node: CatalogNode
  readonly service: ServiceInstance
  /** Node checks, `serfHealth` first, then the instance's own, sorted by id. */
  readonly checks: readonly HealthCheck[]
  /** Worst status of `checks`. */
  readonly status: CheckStatus
}

/**
 * The part of the catalog a reader depends on; only changes of it wake the reader. `nodes`: the list of nodes and their own data;
 * `services`: names and tags; `checks`: every check; `node` and `service`: everything about one.
 */
export type CatalogSelector =
  | { readonly kind: 'all' | 'nodes' | 'services' | 'checks' }
  | { readonly kind: 'node' | 'service'; readonly name: string }

/** A check with the node it is about. */
export interface NodeCheck {
  readonly node: CatalogNode
  readonly check: HealthCheck
}

/** The read model of services, derived from every node's record and from who is alive. Lists are sorted by node name, then id. */
export interface Catalog {
  /** Rises with every change this node sees, and with every start of its agent. At least 1. */
  readonly index: number
  /** False for an index from another agent, or from an earlier run of this one. */
  isOwnIndex(index: number): boolean
  nodes(): readonly CatalogNode[]
  node(name: string): CatalogNode | undefined
  /** Service name → union of tags, both sorted. */
  services(): ReadonlyMap<string, readonly string[]>
  instances(service: string): readonly CatalogInstance[]
  /** The `instances` with exactly this tag. */
  instancesTagged(service: string, tag: string): readonly CatalogInstance[]
  instancesOn(node: string): readonly CatalogInstance[]
  /** Names of services or nodes that equal this one except for case, sorted, including the name itself if it exists. */
  spellings(kind: 'service' | 'node', name: string): readonly string[]
  /** By node name, then id; `serfHealth` first. */
  checks(): readonly NodeCheck[]
  /** The `checks` with this status. */
  checksIn(status: CheckStatus): readonly NodeCheck[]
  /** The checks of one node; empty if it is unknown. */
  checksOn(node: string): readonly NodeCheck[]
  /** Index of the last change of this service in any spelling. For an unknown one, of the last time a service disappeared. At least 1. */
  serviceIndex(service: string): number
  /** Index of the last change that the selector covers. For an unknown name, of the last time something disappeared. At least 1. */
  indexOf(selector: CatalogSelector): number
  /** Calls `listener` once per matching change; names match without regard to case. Returns a function that stops it. */
  onChange(selector: CatalogSelector, listener: () => void): () => void
  /** True once this node has exchanged records with a peer, or has none: it knows no addresses, or found nobody for about a minute. */
  readonly synced: boolean
}

/** The `instances` of every service at one moment, by its name. A list is the same object until its service changes. */
export type ServiceMap = ImmutableMap<readonly CatalogInstance[]>

/** For those who follow all services: a change should cost them only the services that it touches. */
export interface MappedCatalog {
  byService(): ServiceMap
}

/** This node's own record, the only one it may write. Every change is stamped, kept on disk and gossiped. */
export interface LocalCatalog {
  record(): NodeRecord
  putService(service: ServiceInstance): void
  /** Removes the instance and its checks. False if unknown. */
  removeService(id: string): boolean
  /** A change of the output alone reaches the others only after a while, unless it `isNews`. */
  putCheck(check: HealthCheck, options?: { readonly isNews?: boolean }): void
  removeCheck(id: string): boolean
  /** Resolves when every registration so far is on disk. @throws CatalogError `CAT_FILE_FAILED` */
  flush(): Promise<void>
}
