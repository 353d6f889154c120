import type { AgentListener } from '../../../discovery/agent-listeners.ts'
import type { LocalRange } from '../../reach/addresses.ts'

/**
 * Where labels may send Traefik. Traefik runs in the network of its host, and whoever builds an image writes labels. Without these
 * rules, a label could hand visitors the API of an agent, or a database that listens on loopback because it trusts its host.
 */
export interface TargetRules {
  /** No label or tag leads to these. */
  readonly agents: readonly AgentListener[]
  /** The ports on loopback that the labels of containers may name. Null: they may name any, and each is reported. */
  readonly loopbackPorts: readonly number[] | null
  /** Host names that resolve to loopback on this node. */
  readonly loopbackNames: readonly string[]
}

/** Where the agent of Traefik's host takes connections that it carries through tunnels. */
export interface TunnelEntrances {
  readonly range: LocalRange
  /** How the names of the addresses of services end, such as `.any.constellation`. */
  readonly suffix: string
}
