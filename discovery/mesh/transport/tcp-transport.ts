import { once, setMaxListeners } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import {
  type ComponentLogger,
  type Connection,
  type DialTransportOptions,
  type Listener,
  type ListenerEvents,
  type Transport,
  TypedEventEmitter,
  transportSymbol,
  type Upgrader,
} from '@libp2p/interface'
import { ipPortToMultiaddr } from '@libp2p/utils'
import type { Multiaddr } from '@multiformats/multiaddr'
import { asError } from '../../../runtime/errors.ts'
import { type MeshAddress, multiaddrToAddress, parseAddress, toMultiaddr } from '../address.ts'
import { type Redeem, SocketConnection } from './socket-connection.ts'

/** The parts of libp2p that the transport works with. */
export interface TransportComponents {
  readonly logger: ComponentLogger
  readonly upgrader: Upgrader
}

/** The kernel's probes keep the mapping of a NAT router alive, and find out when it is gone. */
const SOCKET_OPTIONS = { noDelay: true, keepAlive: true, keepAliveInitialDelay: 15_000 }
/** Between members the channels ping more often than this, so the kernel's probes would only double their traffic. */
const MEMBER_PROBE_MS = 90_000

/** Connects to a mesh port. The signal only ends the attempt. @throws the error of the socket, or an `AbortError` */
export async function connectTo(address: MeshAddress, signal: AbortSignal): Promise<Socket> {
  signal.throwIfAborted()
  // An error also closes the socket, which is what its next owner watches.
  const socket = connect({ ...address, ...SOCKET_OPTIONS }).on('error', () => {})
  try {
    await once(socket, 'connect', { signal })
    return socket
  } catch (error) {
    socket.destroy()
    throw error
  }
}

/** TCP for libp2p. Unlike that of `@libp2p/tcp`, it shares its port with connections that present a ticket. */
export class TcpTransport implements Transport {
  readonly [transportSymbol] = true
  readonly [Symbol.toStringTag] = 'TcpTransport'
  readonly #components: TransportComponents
  readonly #redeem: Redeem
  readonly #connectionsMax: number
  readonly #behindNat: boolean
  readonly #sockets = new Set<Socket>()
  readonly #closed = new AbortController()

  constructor(
    options: { readonly connectionsMax: number; readonly redeem: Redeem; readonly behindNat: boolean },
    components: TransportComponents,
  ) {
    this.#components = components
    setMaxListeners(0, this.#closed.signal)
    this.#redeem = options.redeem
    this.#behindNat = options.behindNat
    this.#connectionsMax = options.connectionsMax
  }

  async dial(address: Multiaddr, options: DialTransportOptions): Promise<Connection> {
    const socket = await connectTo(parseAddress(multiaddrToAddress(address)), options.signal)
    return await this.upgradeOutbound(socket, address, options)
  }

  /** Makes a connection of libp2p out of a socket that leads to a mesh port. `remoteAddr` may name the expected peer. */
  async upgradeOutbound(
    socket: Socket,
    remoteAddr: Multiaddr,
    options: Omit<DialTransportOptions, 'upgrader'>,
  ): Promise<Connection> {
    const connection = new SocketConnection(socket, { remoteAddr, direction: 'outbound', log: this.#log() })
    try {
      const upgraded = await this.#components.upgrader.upgradeOutbound(connection, options)
      this.#probeSeldom(socket)
      return upgraded
    } catch (error) {
      connection.abort(asError(error))
      throw error
    }
  }

  /** Treats a socket as one that the mesh port has accepted. */
  accept(socket: Socket, remoteAddr: Multiaddr): void {
    const init = { remoteAddr, direction: 'inbound', log: this.#log() } as const
    const connection = new SocketConnection(socket, init, this.#redeem)
    this.#sockets.add(socket)
    socket.once('close', () => this.#sockets.delete(socket))
    this.#components.upgrader
      .upgradeInbound(connection, { signal: this.#closed.signal })
      .then(() => this.#probeSeldom(socket))
      .catch((error: unknown) => connection.abort(asError(error)))
  }

  createListener(): Listener {
    const server = createServer(SOCKET_OPTIONS, (socket) => {
      const { remoteAddress, remotePort } = socket.on('error', () => {})
      // It was reset before this process saw it.
      if (remoteAddress === undefined || remotePort === undefined) socket.destroy()
      else this.accept(socket, ipPortToMultiaddr(remoteAddress, remotePort))
    })
    server.maxConnections = this.#connectionsMax
    return new PortListener(server, () => {
      this.#closed.abort()
      for (const socket of this.#sockets) socket.destroy()
    })
  }

  listenFilter(addresses: Multiaddr[]): Multiaddr[] {
    return addresses
  }

  dialFilter(addresses: Multiaddr[]): Multiaddr[] {
    return addresses
  }

  #probeSeldom(socket: Socket): void {
    if (!this.#behindNat) socket.setKeepAlive(true, MEMBER_PROBE_MS)
  }

  #log(): ReturnType<ComponentLogger['forComponent']> {
    return this.#components.logger.forComponent('libp2p:tcp:connection')
  }
}

class PortListener extends TypedEventEmitter<ListenerEvents> implements Listener {
  readonly #server: Server
  readonly #endSockets: () => void

  constructor(server: Server, endSockets: () => void) {
    super()
    this.#server = server.on('error', (detail) => this.safeDispatchEvent('error', { detail }))
    this.#endSockets = endSockets
  }

  async listen(address: Multiaddr): Promise<void> {
    const [ip, tcp] = address.getComponents()
    this.#server.listen({ host: ip?.value, port: Number(tcp?.value), ipv6Only: ip?.name === 'ip6' })
    await once(this.#server, 'listening')
    this.safeDispatchEvent('listening')
  }

  getAddrs(): Multiaddr[] {
    const bound = this.#server.address() as AddressInfo | null
    return bound === null ? [] : [toMultiaddr(bound.address, bound.port)]
  }

  updateAnnounceAddrs(): void {}

  async close(): Promise<void> {
    this.#server.close()
    this.#endSockets()
    this.safeDispatchEvent('close')
  }
}
