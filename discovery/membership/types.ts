import type { PeerId } from '../mesh/types.ts'
import type { Coordinate } from './core/coordinate.ts'
import type { MembershipSeed } from './seeder.ts'

/** `left`: went on purpose. A `suspect` still counts as alive in every view. */
export type MemberStatus = 'alive' | 'suspect' | 'failed' | 'left'

/** Small facts that a node announces with its membership, at most 512 bytes as JSON. */
export type MemberMeta = Readonly<Record<string, string>>

/** A node of the cluster as this node sees it. */
export interface Member {
  readonly id: PeerId
  readonly name: string
  /** host:port of its mesh listener. */
  readonly address: string
  readonly status: MemberStatus
  /** Raised only by the member itself: at each start, to refute a suspicion, and when its meta changes (SWIM §4.2). */
  readonly incarnation: number
  readonly meta: MemberMeta
}

/** Who is in the cluster, and whether they are alive. */
export interface Membership {
  start(): Promise<void>
  /** Ends probing without telling anybody, as a crash would. */
  stop(): Promise<void>
  /** Tells the others that this node leaves on purpose and waits until some of them know. */
  leave(): Promise<void>
  /**
   * Declares a failed member left, for the whole cluster: nobody dials it again, and its name is free. With `prune` it also
   * disappears from the list, which works for members that left, too. If it lives after all, it comes back as after a failure.
   * @param member its id or name
   * @throws MembershipError `MBR_UNKNOWN_MEMBER`, `MBR_SELF`, `MBR_MEMBER_LIVES` for one that would refute it
   */
  forceLeave(member: string, options?: { readonly prune?: boolean }): void
  /** Every known member, this node included, sorted by name. */
  members(): readonly Member[]
  get(id: PeerId): Member | undefined
  local(): Member
  /** The configured join addresses except this node's own, in their order, with the member found at each. Empty before the start. */
  seeds(): readonly MembershipSeed[]
  /** Replaces this node's meta and tells everyone. */
  setMeta(meta: MemberMeta): void
  /**
   * Estimated round trip between two members in ms, from their network coordinates, even if nobody has measured it. 0 from a
   * member to itself; null while a coordinate is unknown.
   */
  rttMs(a: PeerId, b: PeerId): number | null
  /** The member that relays the connection of this node to another; null if that is direct, or if there is none. */
  via(id: PeerId): PeerId | null
  /** The network coordinate of a member; null while it is unknown or the member has measured nothing yet. */
  coordinate(id: PeerId): Coordinate | null
  /** Calls `listener` after each change of a member's record. `previous` is undefined for a new member. Returns a function that stops it. */
  onChange(listener: (member: Member, previous: Member | undefined) => void): () => void
}

/** A member did not admit this node, because another node already has its name. */
export interface NameRefusal {
  readonly name: string
  readonly holderAddress: string
  readonly ownAddress: string
  /** The sentence for the log and for /readyz. */
  readonly message: string
}
