import { MeshError } from './errors.ts'
import type { PeerId } from './types.ts'

/** `in`: the peer sends or asks. `out`: this node does. */
export type Direction = 'in' | 'out'

/** Keeps channels and topics from some of the peers that have proved the cluster key. */
export class ChannelGate {
  /** Why nothing passes; null if it does. The mesh does not know who belongs to which cluster, so its owner sets this. */
  refusal: (peer: PeerId, channel: string, direction: Direction) => string | null = () => null

  /** @throws MeshError `MSH_WRONG_CLUSTER` with the reason, unless a request may pass */
  demand(peer: PeerId, channel: string, direction: Direction): void {
    const reason = this.refusal(peer, channel, direction)
    if (reason !== null) throw new MeshError('MSH_WRONG_CLUSTER', reason)
  }

  /** A handler that drops the messages that may not pass. */
  filter(channel: string, handler: (from: PeerId, payload: Uint8Array) => void): typeof handler {
    return (from, payload) => {
      if (this.refusal(from, channel, 'in') === null) handler(from, payload)
    }
  }
}
