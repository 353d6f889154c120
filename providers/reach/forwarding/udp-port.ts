import type { RemoteInfo, Socket } from 'node:dgram'
import type { PeerId } from '../../../discovery/mesh/types.ts'
import type { Timers } from '../../../runtime/clock.ts'
import type { TrafficUsage } from '../usage.ts'
import { clientSink, type DatagramEnd } from './datagrams.ts'
import type { Flow } from './flow.ts'
import type { FlowTable } from './flow-table.ts'
import type { ProjectHost } from './types.ts'

interface UdpPortCollaborators {
  readonly flows: FlowTable
  readonly hosts: () => readonly ProjectHost[]
  /** Opens the way to a copy for a client with this address. Resolves with null if no host accepts. */
  readonly dial: (
    address: string,
  ) => Promise<{ readonly copy: PeerId; readonly upstream: DatagramEnd } | null>
  readonly clock: Timers
  readonly usage: TrafficUsage
}

interface Client {
  readonly flow: Flow
  /** Absent while the flow opens. */
  owner?: PeerId
}

/** While a project is down, its hosts are asked again after this time, and not for each datagram. */
const RETRY_MS = 200

/** The caller's end of one forwarded UDP port. It sorts the datagrams of the socket into flows. */
export class UdpPort {
  readonly #socket: Socket
  readonly #with: UdpPortCollaborators
  /** By address and port. */
  readonly #clients = new Map<string, Client>()
  #owners: ReadonlySet<PeerId> = new Set()
  #retryAtMs = Number.NEGATIVE_INFINITY

  constructor(socket: Socket, collaborators: UdpPortCollaborators) {
    this.#socket = socket
    this.#with = collaborators
    this.review()
    socket.on('message', (datagram, from) => {
      const key = `${from.address} ${from.port}`
      const flow = this.#clients.get(key)?.flow ?? this.#open(key, from)
      flow?.receive(datagram)
    })
    socket.once('close', () => {
      for (const { flow } of this.#clients.values()) flow.close()
    })
  }

  /**
   * Ends the flows to a host that has lost the project, or that is suspect while another is not. A host without power resets
   * nothing, and a client that keeps its port would go on sending there. A flow that still opens may be waiting for such a host.
   */
  review(): void {
    const hosts = this.#with.hosts()
    const alive = hosts.filter(({ isSuspect }) => !isSuspect)
    const owners = new Set((alive.length > 0 ? alive : hosts).map(({ id }) => id))
    const hasLostOne = !this.#owners.isSubsetOf(owners)
    this.#owners = owners
    if (!hasLostOne) return
    for (const { flow, owner } of this.#clients.values())
      if (owner === undefined || !owners.has(owner)) flow.close()
  }

  #open(key: string, from: RemoteInfo): Flow | null {
    const { flows, dial, clock, usage } = this.#with
    const startMs = clock.now()
    if (startMs < this.#retryAtMs) {
      usage.datagrams.dropped++
      return null
    }
    const flow = flows.admit(clientSink(this.#socket, from, () => this.#clients.delete(key)))
    if (flow === null) return null
    const client: Client = { flow }
    this.#clients.set(key, client)
    void dial(from.address).then((won) => {
      if (won === null) {
        this.#retryAtMs = Math.max(this.#retryAtMs, startMs + RETRY_MS)
        return flow.close()
      }
      client.owner = won.copy
      flow.join(won.upstream)
    })
    return flow
  }
}
