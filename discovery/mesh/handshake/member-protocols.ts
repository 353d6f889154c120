import {
  type Connection,
  type Libp2pEvents,
  type Peer,
  type PeerStore,
  serviceCapabilities,
  type TypedEventTarget,
} from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import type { PeerId } from '../types.ts'

const GOSSIPSUB_PROTOCOL = '/meshsub/1.2.0'
const MEMBER_TAG = { 'constellation-member': { value: 100 } }

/** The parts of libp2p that {@link MemberProtocols} works with. */
export interface MemberProtocolsComponents {
  readonly events: TypedEventTarget<Libp2pEvents>
  readonly peerStore: PeerStore
}

/**
 * Replaces libp2p's identify exchange. Gossipsub only needs to know which peers speak its protocol, and after the proof of
 * membership that is known: all members run this program. This saves a stream and two messages per connection, and does not
 * reveal our addresses and versions.
 */
export class MemberProtocols {
  readonly [serviceCapabilities]: readonly string[] = ['@libp2p/identify']
  readonly #events: TypedEventTarget<Libp2pEvents>
  readonly #peerStore: PeerStore

  constructor(collaborators: MemberProtocolsComponents) {
    this.#events = collaborators.events
    this.#peerStore = collaborators.peerStore
    skipOwnProtocols(collaborators.peerStore)
  }

  /** Records the protocols of a new member and protects its connection from being pruned. */
  async remember(connection: Connection): Promise<void> {
    await this.#peerStore.merge(connection.remotePeer, { protocols: [GOSSIPSUB_PROTOCOL], tags: MEMBER_TAG })
  }

  /** Deletes the record of a peer that is no longer a member. */
  async forget(peer: PeerId): Promise<void> {
    await this.#peerStore.delete(peerIdFromString(peer))
  }

  /**
   * Tells gossipsub that it may open its stream on this connection. Gossipsub ignores repeated announcements while its
   * stream is open. Repeating them restores gossip to a peer after the stream or its connection was lost.
   */
  announce(connection: Connection): void {
    if (connection.status !== 'open') return
    const detail = {
      peerId: connection.remotePeer,
      protocols: [GOSSIPSUB_PROTOCOL],
      listenAddrs: [],
      connection,
    }
    this.#events.safeDispatchEvent('peer:identify', { detail })
  }
}

/**
 * For each new stream and handler, libp2p locks, decodes and rewrites the record of a peer to note the protocol. Only the note
 * for gossipsub is ever read, so this leaves ours out.
 */
function skipOwnProtocols(store: PeerStore): void {
  const merge = store.merge.bind(store)
  store.merge = async (id, data, options): Promise<Peer> => {
    const isOwn =
      Object.keys(data).length === 1 && data.protocols?.every((name) => name.startsWith('/constellation/'))
    if (isOwn !== true) return await merge(id, data, options)
    return { id, addresses: [], protocols: [], metadata: new Map(), tags: new Map() }
  }
}
