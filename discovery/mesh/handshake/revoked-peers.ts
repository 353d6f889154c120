import type { Connection, Libp2p } from '@libp2p/interface'
import { MeshError } from '../errors.ts'
import type { PeerId } from '../types.ts'

/** The identities with which this node keeps no connection, whatever key they prove. */
export class RevokedPeers {
  readonly #peers = new Set<PeerId>()
  readonly #onAdd: (peer: PeerId) => void
  #host: Pick<Libp2p, 'getConnections'> | undefined

  /** @param onAdd ends whatever else this node has open with the peer */
  constructor(onAdd: (peer: PeerId) => void = () => {}) {
    this.#onAdd = onAdd
  }

  has(peer: PeerId): boolean {
    return this.#peers.has(peer)
  }

  /** Refuses a peer from now on, and cuts its connections without sending what is queued. */
  add(peer: PeerId): void {
    this.#peers.add(peer)
    this.#onAdd(peer)
    for (const connection of this.#host?.getConnections() ?? []) this.#cut(connection)
  }

  /** Watches a host. A handshake may have passed its check just before the peer was added. */
  guard(host: Pick<Libp2p, 'getConnections' | 'addEventListener'>): void {
    this.#host = host
    host.addEventListener('connection:open', ({ detail }) => this.#cut(detail))
  }

  #cut(connection: Connection): void {
    if (this.has(connection.remotePeer.toString()))
      connection.abort(new MeshError('MSH_REVOKED', 'the peer is revoked'))
  }
}
