import type { Message } from '../raft/types.ts'
import { asJsonEntries } from '../state/json-entries.ts'
import {
  clusterTag,
  decodeShort,
  encodeShort,
  encodeWithRuns,
  hasShortForm,
  hasTag,
  isShort,
} from './short-form.ts'
import { decodeMessage, encodeMessage, offersBinary, offersShortForm, WireError } from './wire.ts'

/** How many short messages a peer gets after its last word. */
const UNANSWERED_MAX = 4

/**
 * Chooses the form of each message. A peer gets the short form only while it keeps showing, in the current term, that it reads
 * that form and is of this cluster. So a peer that comes back with an older release, or in another cluster, soon gets full
 * messages again. Raft repeats the few that it could not read.
 *
 * Binary records travel only in frames with runs, which an older release drops, so they never get into its log. A peer whose
 * last frame did not offer to read them gets the same entries as JSON. See docs/internals/adr/0031-binary-commands.md.
 */
export class PeerWire {
  readonly #self: string
  /** By peer: how many more short messages it may get. */
  readonly #credit = new Map<string, number>()
  readonly #binaryReaders = new Set<string>()
  #term = 0
  #clusterId = ''
  #tag = clusterTag('')

  constructor(self: string) {
    this.#self = self
  }

  /** Whether this node, or the last frame of this peer, offered to read binary records. */
  readsBinary(id: string): boolean {
    return id === this.#self || this.#binaryReaders.has(id)
  }

  encode(clusterId: string, message: Message): Uint8Array {
    if (message.entries.length === 0) return this.#encodePlain(clusterId, message)
    const tag = this.#tagOf(clusterId)
    if (this.#binaryReaders.has(message.to)) return encodeWithRuns(tag, message)
    // An append with fewer entries is as valid. The leader learns from the answers what is missing.
    return this.#encodePlain(clusterId, { ...message, entries: asJsonEntries(message.entries) })
  }

  #encodePlain(clusterId: string, message: Message): Uint8Array {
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
      this.#noteBinary(from, offersBinary(bytes))
      return { clusterId: ours, message: decodeShort(bytes, from, this.#self) }
    }
    const decoded = decodeMessage(bytes)
    if (decoded.clusterId === ours && offersShortForm(bytes)) this.#credit.set(from, UNANSWERED_MAX)
    else this.#credit.delete(from)
    this.#noteBinary(from, decoded.clusterId === ours && offersBinary(bytes))
    return decoded
  }

  #noteBinary(peer: string, isOffered: boolean): void {
    if (isOffered) this.#binaryReaders.add(peer)
    else this.#binaryReaders.delete(peer)
  }

  #tagOf(clusterId: string): Uint8Array {
    if (clusterId !== this.#clusterId) {
      this.#clusterId = clusterId
      this.#tag = clusterTag(clusterId)
      this.#credit.clear()
      this.#binaryReaders.clear()
    }
    return this.#tag
  }
}
