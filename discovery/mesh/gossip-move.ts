import type { GossipSub } from '@libp2p/gossipsub'
import type { Connection, PeerId, Stream } from '@libp2p/interface'
import { withPrivateFields } from './private-fields.ts'

/** The parts of gossipsub used here: its outbound stream to each peer, and the method that opens one. */
interface StreamKeeper {
  readonly streamsOutbound: Map<string, unknown>
  createOutboundStream(peer: PeerId, connection: Connection): Promise<void>
}

interface WrittenStream {
  readonly rawStream: Stream
  close(options?: { readonly signal: AbortSignal }): Promise<void>
}

const PACKAGE = '@libp2p/gossipsub'
const FLUSH_TIMEOUT_MS = 5_000

/**
 * Moves gossip from surplus connections to the ones that are kept. Gossipsub itself never changes its stream to a peer while
 * that stream lasts. The old stream is used until the new one is open, so that no published message is missed, and is closed
 * once it is flushed.
 */
export class GossipMove {
  readonly #keeper: StreamKeeper
  readonly #moving = new Set<string>()

  /** @throws MeshError `MSH_LIBRARY` */
  constructor(gossip: GossipSub) {
    this.#keeper = withPrivateFields(PACKAGE, gossip, {
      'streamsOutbound.get': 'function',
      createOutboundStream: 'function',
    })
  }

  /**
   * Moves the gossip stream to `to` if it is on one of the `from`. Does nothing while a move to this peer is under way.
   * @throws MeshError `MSH_LIBRARY`
   */
  async move(to: Connection, from: readonly Connection[]): Promise<void> {
    const keeper = this.#keeper
    const peer = to.remotePeer.toString()
    const found = keeper.streamsOutbound.get(peer)
    if (found === undefined || this.#moving.has(peer)) return
    const old = withPrivateFields<WrittenStream>(PACKAGE, found, { rawStream: 'object', close: 'function' })
    if (!from.some(({ streams }) => streams.includes(old.rawStream))) return
    this.#moving.add(peer)
    try {
      // Gossipsub opens no second stream while it knows of one. It checks only at the start of the call.
      keeper.streamsOutbound.delete(peer)
      const made = keeper.createOutboundStream(to.remotePeer, to)
      keeper.streamsOutbound.set(peer, old)
      await made
      if (keeper.streamsOutbound.get(peer) !== old) {
        await old.close({ signal: AbortSignal.timeout(FLUSH_TIMEOUT_MS) })
      }
    } finally {
      this.#moving.delete(peer)
    }
  }
}
