import type { PeerId, PeerTraits } from '../types.ts'

const RELAYS_PER_PEER = 3

/** What the membership has told about the peers, as far as NAT is concerned. */
export class NatDirectory {
  readonly #self: PeerId
  readonly #isSelfBehindNat: boolean
  readonly #peers = new Map<PeerId, PeerTraits>()
  /** The living members that can be dialled, sorted. Null: not computed yet. */
  #dialable: readonly PeerId[] | null = null
  #ownRelays: readonly PeerId[] | null = null

  constructor(self: PeerId, behindNat: boolean) {
    this.#self = self
    this.#isSelfBehindNat = behindNat
  }

  /** Notes what is known of a peer; null forgets it. */
  set(peer: PeerId, traits: PeerTraits | null): void {
    if (traits === null) this.#peers.delete(peer)
    else this.#peers.set(peer, traits)
    this.#dialable = null
    this.#ownRelays = null
  }

  peers(): Iterable<PeerId> {
    return this.#peers.keys()
  }

  isBehindNat(peer: PeerId): boolean {
    return peer === this.#self ? this.#isSelfBehindNat : this.#peers.get(peer)?.behindNat === true
  }

  /** Whether a peer has failed or left, or is not known. */
  isGone(peer: PeerId): boolean {
    return peer !== this.#self && this.#peers.get(peer)?.isGone !== false
  }

  /** Whether this node or the peer is behind NAT. Only then may a third member stand between them. */
  mayRelay(peer: PeerId): boolean {
    return this.#isSelfBehindNat || this.isBehindNat(peer)
  }

  /**
   * The members through which to look for a peer first: the next ones after it, in the order of the ids, that can be dialled.
   * Every node finds the same ones, and a node behind NAT stays connected to its own even in a partial mesh.
   */
  relaysOf(peer: PeerId): readonly PeerId[] {
    this.#dialable ??= [this.#self, ...this.#peers.keys()]
      .filter((id) => !this.isBehindNat(id) && !this.isGone(id))
      .sort()
    const ring = [...this.#dialable.filter((id) => id > peer), ...this.#dialable.filter((id) => id < peer)]
    return ring.slice(0, RELAYS_PER_PEER)
  }

  /** Whether others expect to find this node through that peer. */
  isOwnRelay(peer: PeerId): boolean {
    if (!this.#isSelfBehindNat) return false
    this.#ownRelays ??= this.relaysOf(this.#self)
    return this.#ownRelays.includes(peer)
  }
}
