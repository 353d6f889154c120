/** What orders the commands of a cluster. */
export type EngineName = 'raft' | 'etcd'

/** How to reach etcd. The files are read for each new connection, so they can be renewed while the agent runs. */
export interface EtcdSettings {
  /** `http://host:port` or `https://host:port`. */
  readonly endpoints: readonly string[]
  /** Ends with a slash. */
  readonly prefix: string
  readonly caFile: string | null
  readonly certFile: string | null
  readonly keyFile: string | null
  readonly user: string | null
  readonly passwordFile: string | null
  readonly allowOldVersion: boolean
}

/** What one endpoint of etcd said when it was last asked. */
export interface EndpointStatus {
  readonly url: string
  /** Why it cannot be used; null if it can. */
  readonly problem: string | null
  /** Empty if it did not answer. */
  readonly version: string
  readonly isOld: boolean
  /** Size of its store; 0 if etcd does not tell it. */
  readonly bytes: number
  /** Its quota; 0 if it has none. */
  readonly bytesMax: number
  /** etcd does not tell its quota, so `bytesMax` is the default. */
  readonly isQuotaAssumed: boolean
  /** Its NOSPACE alarm is on. */
  readonly isFull: boolean
}

/** How a node stands with etcd. */
export interface EtcdStatus {
  /** Why this node cannot follow the log; null if it can. */
  readonly problem: string | null
  readonly endpoints: readonly EndpointStatus[]
}
