import type { Message } from '../raft/types.ts'
import { clusterTag, decodeShort, encodeShort, hasShortForm, hasTag, isShort } from './short-form.ts'
import { decodeMessage, encodeMessage, offersShortForm, WireError } from './wire.ts'

/** How many short messages a peer gets after its last word. */
const UNANSWERED_MAX = 4

/**
 * Chooses the form of each message. A peer gets the short form only while it keeps showing, in the current term, that it reads
 * that form and is of this cluster. So a peer that comes back with an older release, or in another cluster, soon gets full
 * messages again. Raft repeats the few that it could not read.
 */
export class PeerWire {
  readonly #self: string
  /** By peer: how many more short messages it may get. */
  readonly #credit = new Map<string, number>()
  #term = 0
  #clusterId = ''
  #tag = clusterTag('')

  constructor(self: string) {
    this.#self = self
  }

  encode(clusterId: string, message: Message): Uint8Array {
    if (!hasShortForm(message)) return encodeMessage(clusterId, message)
    const tag = this.#tagOf(clusterId)
    if (message.term !== this.#term) this.#credit.clear()
    this.#term = message.term
    const credit = this.#credit.get(message.to) ?? 0
    if (credit === 0) return encodeMessage(clusterId, message)
    this.#credit.set(message.to, credit - 1)
    return encodeShort(tag, message)
  }

  /** Decodes a frame of either form. `ours`: the id of this node's cluster. @throws WireError, DamagedEntryError */
  decode(ours: string, from: string, bytes: Uint8Array): { clusterId: string; message: Message } {
    const tag = this.#tagOf(ours)
    if (isShort(bytes)) {
      if (!hasTag(bytes, tag)) throw new WireError('frame is of another cluster')
      this.#credit.set(from, UNANSWERED_MAX)
      return { clusterId: ours, message: decodeShort(bytes, from, this.#self) }
    }
    const decoded = decodeMessage(bytes)
    if (decoded.clusterId === ours && offersShortForm(bytes)) this.#credit.set(from, UNANSWERED_MAX)
    else this.#credit.delete(from)
    return decoded
  }

  #tagOf(clusterId: string): Uint8Array {
    if (clusterId !== this.#clusterId) {
      this.#clusterId = clusterId
      this.#tag = clusterTag(clusterId)
      this.#credit.clear()
    }
    return this.#tag
  }
}
