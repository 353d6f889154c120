import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { messageOf } from '../../../runtime/errors.ts'
import { abortable } from '../../../runtime/wait.ts'
import type { Connections } from '../connections/connections.ts'
import { MeshError, NO_SOCKETS_TEXT } from '../errors.ts'
import type { MeshMetrics } from '../metrics.ts'
import type { Relay } from '../nat/relay.ts'
import { encodeTicket } from '../transport/ticket.ts'
import type { MeshSocket, MeshSockets, PeerId } from '../types.ts'
import type { PeerSockets } from './peer-sockets.ts'
import { drawKey, isKey, secure } from './psk.ts'
import { connectTimeout, type Rendezvous, SETUP_MS, type SocketUse } from './rendezvous.ts'

type Handler = Parameters<MeshSockets['accept']>[1]

interface SocketsCollaborators {
  readonly rendezvous: Rendezvous
  /** @throws MeshError `MSH_STOPPED` */
  readonly connections: () => Pick<Connections, 'connect' | 'direct' | 'isRelayed'>
  readonly relay: Pick<Relay, 'open'>
  readonly isRevoked: (peer: PeerId) => boolean
  /** Where the open ones are held. */
  readonly open: PeerSockets
  readonly metrics: MeshMetrics
}

export const SOCKETS_MAX = 2_048
const SOCKETS_PER_PEER_MAX = 64

/** TCP connections of their own between members. The key of each travels over the mesh, so only the two ends know it. */
export class Sockets implements MeshSockets {
  readonly #with: SocketsCollaborators
  readonly #handlers = new Map<string, Handler>()

  constructor(collaborators: SocketsCollaborators) {
    this.#with = collaborators
    collaborators.rendezvous.serve('socket', (from, use) => {
      const { handler, key } = this.#agree(from, use)
      return async (raw, signal) => handler(from, this.#hold(from, await secure(raw, 'server', key, signal)))
    })
  }

  async open(peer: PeerId, purpose: string, signal: AbortSignal): Promise<MeshSocket> {
    const { rendezvous, connections, relay } = this.#with
    signal.throwIfAborted()
    this.#demandRoom(peer)
    const until = AbortSignal.any([signal, connectTimeout(SETUP_MS)])
    const key = drawKey()
    try {
      await abortable(connections().connect(peer), until)
      const use = { kind: 'socket', purpose, key }
      const finish = async (raw: Socket, via: PeerId | null): Promise<MeshSocket> => ({
        socket: this.#hold(peer, await secure(raw, 'client', key, until)),
        via,
      })
      const direct = await this.#openDirect(peer, use, until)
      if (direct !== null) return await finish(direct, null)
      const ticket = await rendezvous.announce(peer, use, until)
      const { socket, via } = await relay.open(peer, until)
      socket.write(encodeTicket(ticket))
      return await finish(socket, via)
    } catch (cause) {
      until.throwIfAborted()
      if (cause instanceof MeshError) throw cause
      throw new MeshError('MSH_UNREACHABLE', `no socket to ${peer}: ${messageOf(cause)}`, { cause })
    }
  }

  accept(purpose: string, handler: Handler): void {
    if (this.#handlers.has(purpose)) throw new Error(`sockets for ${purpose} already have a handler`)
    this.#handlers.set(purpose, handler)
  }

  /** Returns a TCP connection to the peer itself; null if a relay has to make one. */
  async #openDirect(peer: PeerId, use: SocketUse, signal: AbortSignal): Promise<Socket | null> {
    const { rendezvous, connections } = this.#with
    if (connections().direct(peer).length === 0) return null
    try {
      return await rendezvous.open(peer, use, signal)
    } catch (error) {
      // Beside a relayed connection, the direct one may be so new or so old that the peer does not have it.
      if (signal.aborted || !connections().isRelayed(peer)) throw error
      return null
    }
  }

  #agree(from: PeerId, { purpose, key }: SocketUse): { readonly handler: Handler; readonly key: string } {
    if (typeof purpose !== 'string' || !isKey(key))
      throw new MeshError('MSH_PROTOCOL', 'the request for a socket is malformed')
    const handler = this.#handlers.get(purpose)
    if (handler === undefined)
      throw new MeshError('MSH_REMOTE', `that node ${NO_SOCKETS_TEXT} for "${purpose.slice(0, 64)}"`)
    this.#demandRoom(from)
    return { handler, key }
  }

  #demandRoom(peer: PeerId): void {
    if (this.#with.metrics.sockets.open >= SOCKETS_MAX)
      throw new MeshError('MSH_FULL', `a node may have ${SOCKETS_MAX} sockets`)
    if (this.#with.open.count(peer) >= SOCKETS_PER_PEER_MAX)
      throw new MeshError('MSH_FULL', `two nodes may have ${SOCKETS_PER_PEER_MAX} sockets between them`)
  }

  /** Counts a socket until it closes. Anything may have happened during its handshake. */
  #hold(peer: PeerId, socket: TLSSocket): TLSSocket {
    const { connections, isRevoked, metrics } = this.#with
    try {
      connections()
      if (isRevoked(peer)) throw new MeshError('MSH_REVOKED', 'the peer is revoked')
      if (socket.destroyed) throw new MeshError('MSH_CLOSED', `the socket to ${peer} ended at once`)
      this.#demandRoom(peer)
    } catch (error) {
      socket.destroy()
      throw error
    }
    metrics.sockets.open += 1
    return this.#with.open.add(peer, socket).once('close', () => {
      metrics.sockets.open -= 1
    })
  }
}
