import { once } from 'node:events'
import { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { type AgentListener, mayReachAgent } from '../../discovery/agent-listeners.ts'
import type { NodeRecord, ServiceInstance } from '../../discovery/catalog/types.ts'
import { formatHostPort, type HostPort } from '../../discovery/host-port.ts'
import type { Timers } from '../../runtime/clock.ts'
import type { Throttle } from './bytes/splice.ts'
import { ReachError } from './errors.ts'
import type { CarriedTraffic, Upstream } from './traffic.ts'
import { reachWishes } from './wishes.ts'

/** What the copies of one service use of their quotas on this agent. */
interface Use {
  connections: number
  /** The bytes so far are paid for at this time. */
  paidAtMs: number
}

/** A service that has been quiet may send this many milliseconds' worth at once. */
const BURST_MS = 1_000
/** The kernel finds a host that has gone while a connection was idle. */
export const KEEP_ALIVE = { keepAlive: true, keepAliveInitialDelay: 15_000 } as const

interface ConnectorCollaborators {
  readonly traffic: CarriedTraffic
  readonly clock: Timers
  readonly agentListeners: () => readonly AgentListener[]
}

/** Makes the last TCP connection to a copy, within the quotas of its service. */
export class Connector {
  readonly #traffic: CarriedTraffic
  readonly #clock: Timers
  readonly #agentListeners: () => readonly AgentListener[]
  /** By name of the service. */
  readonly #uses = new Map<string, Use>()

  constructor({ traffic, clock, agentListeners }: ConnectorCollaborators) {
    this.#agentListeners = agentListeners
    this.#traffic = traffic
    this.#clock = clock
  }

  /**
   * @param node where the copy runs
   * @param wrap returns the stream that clients are joined to in place of the socket
   * @throws ReachError `RCH_BUSY`, `RCH_FORBIDDEN`, `RCH_REFUSED` or `RCH_UNREACHABLE`; the reason of the signal
   */
  async connect(
    service: Pick<ServiceInstance, 'name' | 'tags' | 'labels'>,
    target: HostPort,
    node: NodeRecord,
    signal: AbortSignal,
    wrap?: (socket: Socket) => Duplex,
  ): Promise<Upstream> {
    signal.throwIfAborted()
    // Traefik may be the client, and a label may have chosen the address and the port.
    if (mayReachAgent(this.#agentListeners(), target, node))
      throw new ReachError(
        'RCH_FORBIDDEN',
        `${formatHostPort(target)} may be an agent, to which no connection is carried`,
      )
    const { connectionsMax, bytesPerSecond } = reachWishes(service)
    const use = this.#uses.getOrInsertComputed(service.name, () => ({ connections: 0, paidAtMs: -Infinity }))
    if (connectionsMax !== null && use.connections >= connectionsMax)
      throw this.#traffic.busy(
        service.name,
        `it has the ${connectionsMax} connections that constellation.reach.connections allows`,
      )
    const socket = new Socket({ allowHalfOpen: true, noDelay: true, ...KEEP_ALIVE })
    use.connections++
    socket.once('close', () => this.#release(service.name, use))
    // Until the upstream is joined, the close that follows an error says enough.
    socket.on('error', () => {})
    try {
      await once(socket.connect(target), 'connect', { signal })
    } catch (cause) {
      socket.destroy()
      signal.throwIfAborted()
      const { code } = cause as NodeJS.ErrnoException
      const message = `cannot connect to ${formatHostPort(target)} (${code})`
      throw new ReachError(code === 'ECONNREFUSED' ? 'RCH_REFUSED' : 'RCH_UNREACHABLE', message, { cause })
    }
    return this.#traffic.upstream(
      wrap?.(socket) ?? socket,
      bytesPerSecond === null ? undefined : this.#throttle(use, bytesPerSecond),
    )
  }

  #throttle(use: Use, bytesPerSecond: number): Throttle {
    return (bytes) => {
      const nowMs = this.#clock.now()
      use.paidAtMs = Math.max(use.paidAtMs, nowMs - BURST_MS) + (bytes / bytesPerSecond) * 1000
      return Math.max(0, use.paidAtMs - nowMs)
    }
  }

  /** A service that still owes bytes is remembered, or each new connection would begin with a burst. */
  #release(name: string, use: Use): void {
    use.connections--
    if (use.connections === 0 && use.paidAtMs < this.#clock.now() - BURST_MS) this.#uses.delete(name)
  }
}
