import type { Socket } from 'node:net'
import type { PeerId } from '../types.ts'

/** Open sockets, by the member at their other end. */
export class PeerSockets {
  readonly #now: () => number
  /** When each was added. */
  readonly #byPeer = new Map<PeerId, Map<Socket, number>>()

  constructor(now: () => number) {
    this.#now = now
  }

  count(peer: PeerId): number {
    return this.#byPeer.get(peer)?.size ?? 0
  }

  /** Holds a socket until it closes, and returns it. */
  add<T extends Socket>(peer: PeerId, socket: T): T {
    if (socket.destroyed) return socket
    const sockets = this.#byPeer.get(peer) ?? new Map()
    this.#byPeer.set(peer, sockets.set(socket, this.#now()))
    return socket.once('close', () => {
      sockets.delete(socket)
      if (sockets.size === 0) this.#byPeer.delete(peer)
    })
  }

  /** Destroys the sockets of one peer, or of all, except those younger than `ageMs`. */
  end(peer?: PeerId, ageMs = 0): void {
    const before = this.#now() - ageMs
    for (const sockets of peer === undefined ? this.#byPeer.values() : [this.#byPeer.get(peer) ?? []])
      for (const [socket, since] of sockets) if (since <= before) socket.destroy()
  }
}
