import type { LocalRange } from './addresses.ts'

/** Settings of tunnels and of the addresses of services. */
export interface ReachOptions {
  /** Whether ports that others cannot reach get a tunnel, where no label says otherwise. */
  readonly tunnels: boolean
  /** Whether ports that others can reach get a tunnel too, and a copy without one gets no connection. It implies `tunnels`. */
  readonly tunnelsOnly: boolean
  readonly range: LocalRange
  /** The port of all local addresses. Tunnels with an HTTP route use the next one too. */
  readonly port: number
  /** Most connections that this agent carries at once. */
  readonly connectionsMax: number
}
