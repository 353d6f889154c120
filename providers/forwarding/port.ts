/** A port with its protocol. */
export interface Port {
  readonly protocol: 'tcp' | 'udp'
  readonly port: number
}

/** Why a host cannot forward a port to its project. `taken`: another program listens at it. `failed`: it has no rule or no listener. */
export interface PortProblem extends Port {
  /** The name of the record. */
  readonly project: string
  readonly cause: 'taken' | 'failed' | 'firewall' | 'old-agent'
  readonly why: string
}

/** A problem with the name of its host. */
export interface ForwardingObstacle extends PortProblem {
  readonly node: string
}

/** The addresses at which the agent listens for redirected packets. They are part of 240.0.0.0/4, which the internet does not route. */
export const INNER_RANGE = '247.83.0.0/16'

/** No project can publish port 0, so its inner address is free for the probes of other hosts. */
export const PROBE_PORT = 0

/** Returns the address in {@link INNER_RANGE} that stands for a port. */
export function innerAddress(port: number): string {
  return INNER_RANGE.replace('0.0/16', `${port >> 8}.${port & 255}`)
}

/** Names a port as Compose does: `53/udp`. */
export function portName({ port, protocol }: Port): string {
  return `${port}/${protocol}`
}
