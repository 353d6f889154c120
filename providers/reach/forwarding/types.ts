import type { Socket as UdpSocket } from 'node:dgram'
import type { Socket } from 'node:net'
import type { PeerId } from '../../../discovery/mesh/types.ts'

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

/** What a caller asks of an owner. It names no address, and the owner only compares it with the project's record. */
export interface PortRequest extends PortTarget {
  readonly protocol: 'tcp' | 'udp'
}

/** A living host that is assigned to run a project. */
export interface ProjectHost {
  readonly id: PeerId
  readonly isSuspect: boolean
  /** The host has reported a healthy copy, which is not about to leave. */
  readonly isReady: boolean
}

/** What forwarding needs to know about projects. No answer needs a quorum. */
export interface ProjectPorts {
  hostsOf(project: string): readonly ProjectHost[]
  isForwarded(request: PortRequest): boolean
  /** Identifies the running container that publishes a forwarded port on this host, anew at each start. Null if there is none. */
  containerOf(request: PortRequest): string | null
  /** Calls `listener` when an answer may have changed. Returns the function that ends this. */
  onChange(listener: () => void): () => void
}
