/** How one node reaches services: the answer of `/api/v1/reach`. Sentences have no full stop, and commands stand in backticks. */
export interface ReachReport {
  readonly services: readonly ServiceReach[]
}

export interface ServiceReach {
  readonly name: string
  readonly copies: readonly CopyReach[]
  /** Its names below `any`. */
  readonly names: readonly NameReach[]
}

export interface CopyReach {
  readonly node: string
  readonly id: string
  /** A copy without ports has one entry, with the port 0. */
  readonly ports: readonly PortReach[]
  /** Null if the service has no names. */
  readonly any: CopyUse | null
}

export interface PortReach {
  /** The port of the program. */
  readonly port: number
  readonly protocol: 'tcp' | 'udp'
  readonly way: 'direct' | 'tunnel' | 'none'
  /** What a client on this node connects to; null without a way. */
  readonly address: string | null
  /** The node that relays the tunnel; null if none does. */
  readonly via: string | null
  /** Why it is this way, and without one what to do. */
  readonly why: string
  /** What keeps this node from using that way at the moment. */
  readonly problem: string | null
}

/** What the names of a service make of one copy, on this node. */
export interface CopyUse {
  /** Its tags that have a name. */
  readonly tags: readonly string[]
  /** Why it gets no new connection. */
  readonly problem: string | null
  readonly connections: number
  readonly breaker: 'closed' | 'open' | 'half-open'
  /** The failure that has opened the breaker. */
  readonly failure: string | null
}

export interface NameReach {
  readonly name: string
  readonly address: string | null
  readonly port: number
  /** How many copies may get a new connection. */
  readonly copies: number
  /** Open or waiting on this node. */
  readonly connections: number
  /** Why it leads nowhere. */
  readonly problem: string | null
}
