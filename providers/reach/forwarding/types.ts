import type { Socket as UdpSocket } from 'node:dgram'
import type { Socket } from 'node:net'

/** A port that a project publishes. */
export interface PortTarget {
  /** The name of the record, which in a split project is that of a group. */
  readonly project: string
  /** The port of the host, such as 2222 in `2222:22`. */
  readonly port: number
}

/** Leads the clients of a forwarded port to a host that runs the project, which may be this one. */
export interface PortForwarder {
  /** Carries the connection of a client, or resets it. The socket must be paused and allow half-close. */
  carry(client: Socket, target: PortTarget): void
  /** Carries the datagrams of a bound socket until it closes. The answers leave through the same socket. */
  serve(socket: UdpSocket, target: PortTarget): void
}
