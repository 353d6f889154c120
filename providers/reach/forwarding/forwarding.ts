/**
 * Forwarding carries the clients of a project's published port from the agent that has received them, the caller, to a host that
 * runs the project, the owner. It follows the project's record, so it needs neither labels nor the settings of tunnels.
 *
 * - A TCP connection is a stream of the same carrier as tunnels use.
 * - The UDP datagrams of one address and port of a client are a flow (`flow.ts`, `udp-port.ts`), which is a stream with framed
 *   datagrams (`datagrams.ts`). Flows have their own bounds (`flow-table.ts`) and their own carrier: a carrier lets new streams go
 *   first, so a flood of flows would hold up every download.
 * - The owner decides what may be reached (`port-server.ts`). An agent before 0.8.0 refuses both kinds of request.
 */

import { hash } from 'node:crypto'
import type { Socket as UdpSocket } from 'node:dgram'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { Membership } from '../../../discovery/membership/types.ts'
import type { Mesh, PeerId } from '../../../discovery/mesh/types.ts'
import { resetStream } from '../../../runtime/reset.ts'
import { compareText } from '../../../runtime/text.ts'
import { ReachError } from '../errors.ts'
import type { ReachMetrics } from '../metrics.ts'
import type { ReachOptions } from '../options.ts'
import type { CarriedTraffic, Upstream } from '../traffic.ts'
import type { Carriers } from '../tunnels/carriers.ts'
import { CONNECT_MS, firstUpstream, PATIENCE_MS } from '../tunnels/first-upstream.ts'
import type { TrafficUsage } from '../usage.ts'
import { type DatagramEnd, streamEnd } from './datagrams.ts'
import { FlowTable } from './flow-table.ts'
import { PortServer, type PortServerCollaborators } from './port-server.ts'
import type { PortForwarder, PortRequest, PortTarget, ProjectHost } from './types.ts'
import { UdpPort } from './udp-port.ts'

interface ForwardingCollaborators extends PortServerCollaborators {
  readonly options: () => Pick<ReachOptions, 'connectionsMax'>
  readonly flowsMax?: number
  readonly mesh: Pick<Mesh, 'id'>
  readonly membership: Pick<Membership, 'rttMs'>
  readonly carriers: Readonly<Record<PortRequest['protocol'], Pick<Carriers, 'open'>>>
  readonly traffic: CarriedTraffic
  readonly usage: TrafficUsage
  readonly metrics: ReachMetrics
}

/** Both ends of the forwarded ports of one agent. */
export class Forwarding implements PortForwarder {
  readonly #with: ForwardingCollaborators
  readonly #server: PortServer
  readonly #flows: FlowTable
  readonly #udpPorts = new Set<UdpPort>()
  readonly #stopFollowing: () => void
  #connections = 0

  constructor(collaborators: ForwardingCollaborators) {
    this.#with = collaborators
    this.#server = new PortServer(collaborators)
    this.#flows = new FlowTable(collaborators)
    this.#stopFollowing = collaborators.ports.onChange(() => {
      this.#server.review()
      for (const port of this.#udpPorts) port.review()
    })
  }

  /** Ends all flows. TCP connections end with those of tunnels. */
  stop(): void {
    this.#stopFollowing()
    this.#flows.stop()
  }

  carry(client: Socket, { project, port }: PortTarget): void {
    const { mesh, carriers, traffic, metrics } = this.#with
    if (client.destroyed) return
    // Until the client is joined to an upstream, the close that follows an error says enough.
    client.on('error', () => {})
    try {
      this.#count(client)
      traffic.admit(client)
    } catch (error) {
      metrics.failed('caller', error)
      resetStream(client)
      return
    }
    const dial = async (owner: PeerId, signal: AbortSignal): Promise<Upstream> =>
      owner === mesh.id
        ? this.#server.connect({ project, port, protocol: 'tcp' }, signal)
        : traffic.upstream(await carriers.tcp.open(owner, { project, port }, signal))
    void this.#firstOwner(project, client.remoteAddress ?? '', dial).then((won) =>
      won === null ? resetStream(client) : won.upstream.join(client),
    )
  }

  serve(socket: UdpSocket, { project, port }: PortTarget): void {
    const { mesh, carriers, ports } = this.#with
    const dial = async (owner: PeerId, signal: AbortSignal): Promise<DatagramEnd> =>
      owner === mesh.id
        ? this.#server.open({ project, port, protocol: 'udp' })
        : streamEnd(await carriers.udp.open(owner, { project, port }, signal))
    const udpPort = new UdpPort(socket, {
      ...this.#with,
      flows: this.#flows,
      hosts: () => ports.hostsOf(project),
      dial: (address) => this.#firstOwner(project, address, dial),
    })
    this.#udpPorts.add(udpPort)
    socket.once('close', () => this.#udpPorts.delete(udpPort))
  }

  /** Answers another agent's request for a TCP connection, as a `StreamOpener`. */
  acceptConnection(request: unknown, stream: Duplex): Promise<() => void> {
    return this.#with.traffic.accept(stream, (signal) => {
      this.#count(stream)
      return this.#server.connect(requestOf(request, 'tcp'), signal)
    })
  }

  /** Answers another agent's request for a flow, as a `StreamOpener`. */
  async acceptFlow(request: unknown, stream: Duplex): Promise<() => void> {
    const { metrics } = this.#with
    try {
      const caller = streamEnd(stream)
      const flow = this.#flows.admit(caller)
      if (flow === null) throw new ReachError('RCH_BUSY', 'the agent has as many flows as it may')
      // The carrier closes a stream that is refused, and that ends the flow.
      caller.listen(
        (datagram) => flow.receive(datagram),
        () => flow.close(),
      )
      const program = await this.#server.open(requestOf(request, 'udp'))
      metrics.connected('owner')
      return () => flow.join(program)
    } catch (error) {
      metrics.failed('owner', error)
      throw error
    }
  }

  /** Counts a TCP connection until it closes. Strangers can open these, so half of the bound stays for tunnels. @throws ReachError */
  #count(client: Duplex): void {
    const { options, traffic } = this.#with
    if (this.#connections >= options().connectionsMax / 2)
      throw traffic.busy(null, 'the agent forwards as many connections as it may')
    this.#connections++
    client.once('close', () => this.#connections--)
  }

  /** Tries the hosts of a project until one accepts. Only a host itself knows at once whether its container runs. */
  async #firstOwner<End extends Pick<Upstream, 'abort'>>(
    project: string,
    clientAddress: string,
    dial: (owner: PeerId, signal: AbortSignal) => Promise<End>,
  ): Promise<{ readonly copy: PeerId; readonly upstream: End } | null> {
    const { ports, mesh, membership, clock, metrics } = this.#with
    const [first, ...spares] = ranked(ports.hostsOf(project), clientAddress)
    if (first === undefined) {
      metrics.failed('caller', new ReachError('RCH_UNREACHABLE', 'no living host runs the project'))
      return null
    }
    return await firstUpstream(first, spares, {
      dial: (owner, signal) => metrics.attempt(clock, () => dial(owner, signal)),
      clock,
      patienceMs: PATIENCE_MS + (membership.rttMs(mesh.id, first) ?? 0),
      limitMs: CONNECT_MS,
    })
  }
}

/** Orders hosts by their health, and then by a hash that leads all connections and flows of a client to the same copy. */
function ranked(hosts: readonly ProjectHost[], clientAddress: string): readonly PeerId[] {
  const rank = ({ id, isSuspect, isReady }: ProjectHost): string =>
    `${Number(isSuspect)}${Number(!isReady)}${hash('sha256', `${clientAddress} ${id}`)}`
  return hosts.toSorted((a, b) => compareText(rank(a), rank(b))).map(({ id }) => id)
}

/** @throws ReachError if another agent has sent something else than a `PortTarget` */
function requestOf(sent: unknown, protocol: PortRequest['protocol']): PortRequest {
  const { project, port } = Object(sent)
  if (typeof project !== 'string' || !Number.isInteger(port))
    throw new ReachError('RCH_UNKNOWN', 'the request names no port of a project')
  return { project, port, protocol }
}
