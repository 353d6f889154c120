import { isIPv4 } from 'node:net'
import { networkInterfaces } from 'node:os'
import { type AgentListener, mayReachAgent } from '../../../discovery/agent-listeners.ts'
import type { LocalCatalog } from '../../../discovery/catalog/types.ts'
import { type HostPort, isLoopback } from '../../../discovery/host-port.ts'
import type { Timers } from '../../../runtime/clock.ts'
import type { Splice } from '../bytes/splice.ts'
import type { Connector } from '../connector.ts'
import { ReachError } from '../errors.ts'
import type { Upstream } from '../traffic.ts'
import { type DatagramEnd, programEnd } from './datagrams.ts'
import type { PortRequest, ProjectPorts } from './types.ts'

/** What {@link PortServer} works with. */
export interface PortServerCollaborators {
  readonly ports: ProjectPorts
  readonly local: Pick<LocalCatalog, 'record'>
  readonly connector: Connector
  readonly agentListeners: () => readonly AgentListener[]
  readonly clock: Timers
}

/** Listing the interfaces of a host with many containers takes too long to do it for each client. */
const ADDRESS_FRESH_MS = 1_000

/**
 * Chooses the address at which this host connects to its own published ports, which programs then see as their client. It is never
 * loopback. It is the node's address if an interface has that, and else the first of an interface, which a floating address is not.
 * IPv4 comes first, because Docker may not publish on IPv6.
 */
export function ownAddress(nodeAddress: string, interfaces = networkInterfaces()): string | undefined {
  const all = Object.values(interfaces)
    .flatMap((each = []) => each)
    .filter(({ address, scopeid }) => !isLoopback(address) && !scopeid)
  const addresses = [
    ...all.filter(({ address }) => address === nodeAddress),
    ...all.filter(({ internal }) => !internal),
  ].map(({ address }) => address)
  return addresses.find((address) => isIPv4(address)) ?? addresses[0]
}

/**
 * The owner's end of forwarded ports. It connects to the published port, as a client on the network would. A connection to the
 * container's own address would come from the gateway of its network, which programs trust like a neighbouring container.
 */
export class PortServer {
  readonly #with: PortServerCollaborators
  readonly #connections = new Map<Splice, PortRequest>()
  readonly #flows = new Map<DatagramEnd, { request: PortRequest; container: string; close: () => void }>()
  #address: string | undefined
  #addressAtMs = Number.NEGATIVE_INFINITY

  constructor(collaborators: PortServerCollaborators) {
    this.#with = collaborators
  }

  /** Connects to a forwarded TCP port. @throws ReachError, or the reason of the signal */
  async connect(request: PortRequest, signal: AbortSignal): Promise<Upstream> {
    const { connector, local, ports } = this.#with
    // The quotas of labels do not apply to a port that is published for everybody.
    const service = { name: `project/${request.project}`, tags: [] }
    const upstream = await connector.connect(service, this.#admitted(request).place, local.record(), signal)
    return {
      ...upstream,
      join: (client) => {
        const splice = upstream.join(client)
        this.#connections.set(splice, request)
        void splice.ended.then(() => this.#connections.delete(splice))
        if (!ports.isForwarded(request)) splice.reset()
        return splice
      },
    }
  }

  /** Opens a socket to a forwarded UDP port. It closes when its container ends. @throws ReachError */
  async open(request: PortRequest): Promise<DatagramEnd> {
    const { place, container } = this.#admitted(request)
    const end = await programEnd(place)
    return {
      ...end,
      listen: (onDatagram, close) => {
        this.#flows.set(end, { request, container, close })
        end.listen(onDatagram, close)
      },
      abort: () => {
        this.#flows.delete(end)
        end.abort()
      },
    }
  }

  /**
   * Ends what is no longer forwarded, and the flows of containers that have ended. The kernel remembers where it has sent the
   * datagrams of a socket, so only a new socket surely reaches a new container.
   */
  review(): void {
    const { ports } = this.#with
    const isForwarded = oncePerPort((request) => ports.isForwarded(request))
    const containerOf = oncePerPort((request) => ports.containerOf(request))
    for (const [splice, request] of this.#connections) if (!isForwarded(request)) splice.reset()
    for (const { request, container, close } of this.#flows.values())
      if (containerOf(request) !== container) close()
  }

  #admitted(request: PortRequest): { readonly place: HostPort; readonly container: string } {
    const { ports, local, agentListeners, clock } = this.#with
    if (!ports.isForwarded(request)) throw new ReachError('RCH_UNKNOWN', 'the project forwards no such port')
    const container = ports.containerOf(request)
    if (container === null) throw new ReachError('RCH_REFUSED', 'its container does not run')
    if (clock.now() - this.#addressAtMs >= ADDRESS_FRESH_MS) {
      this.#address = ownAddress(local.record().address)
      this.#addressAtMs = clock.now()
    }
    if (this.#address === undefined) throw new ReachError('RCH_FORBIDDEN', 'its host has only loopback')
    const place = { host: this.#address, port: request.port }
    if (mayReachAgent(agentListeners(), place, local.record()))
      throw new ReachError('RCH_FORBIDDEN', `port ${request.port} may be that of an agent`)
    return { place, container }
  }
}

/** Remembers the answers of `ask` for one protocol, because thousands of clients share a few ports. */
function oncePerPort<T>(ask: (request: PortRequest) => T): (request: PortRequest) => T {
  const answers = new Map<string, T>()
  return (request) => answers.getOrInsertComputed(`${request.project} ${request.port}`, () => ask(request))
}
