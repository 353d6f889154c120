import type { Coordinate } from './coordinate.ts'

/** Identity of a node (its peer id). */
export type MemberId = string

/** What the protocol believes about a member. `left`: it left on purpose, or an operator declared it left. */
export type MemberState = 'alive' | 'suspect' | 'failed' | 'left'

/** A member in the core; structurally the `Member` of the membership contract. */
export interface MemberRecord {
  readonly id: MemberId
  readonly name: string
  /** host:port of its mesh listener. */
  readonly address: string
  readonly status: MemberState
  readonly incarnation: number
  readonly meta: Readonly<Record<string, string>>
}

/** "This member lives, and this is its data." Originates from the member itself. */
export interface AliveUpdate {
  readonly status: 'alive'
  readonly id: MemberId
  readonly incarnation: number
  readonly name: string
  readonly address: string
  readonly meta: Readonly<Record<string, string>>
}

/** "`from` cannot reach this member" (suspect), or "`from` has given it up" (failed). */
export interface AccusationUpdate {
  readonly status: 'suspect' | 'failed'
  readonly id: MemberId
  readonly incarnation: number
  readonly from: MemberId
}

/**
 * "This member has left on purpose." Comes from the member itself, with a new incarnation; or from an operator, about a failed
 * member and with the incarnation it failed with, so that the member can refute it if it lives after all.
 */
export interface LeftUpdate {
  readonly status: 'left'
  readonly id: MemberId
  readonly incarnation: number
  /** Removes the member from every node's list. */
  readonly prune?: true
}

/** News about one member, spread by piggybacking (SWIM §4.1). */
export type Update = AliveUpdate | AccusationUpdate | LeftUpdate

/** A member in a full state exchange. `ageMs`: how long it has had this status, so that nodes need not compare clocks. */
export interface SyncEntry {
  readonly member: MemberRecord
  readonly ageMs: number
  /** The coordinate the member had `ageMs` ago. Absent if the sender does not know it. */
  readonly place?: { readonly coordinate: Coordinate; readonly ageMs: number }
}

/** A message between two cores. The sender of a request chooses `seq`, which comes back in the answer. */
export type SwimMessage =
  | { readonly type: 'ping' | 'nack'; readonly seq: number; readonly updates: readonly Update[] }
  | {
      readonly type: 'ack'
      readonly seq: number
      readonly updates: readonly Update[]
      /** The coordinate of the sender. */
      readonly coordinate?: Coordinate
    }
  | {
      readonly type: 'ping-req'
      readonly seq: number
      readonly target: MemberId
      readonly updates: readonly Update[]
    }
  | { readonly type: 'gossip'; readonly updates: readonly Update[] }

/** How an attempt to connect ended. `refused`: nobody listens there, or another node does. `failed`: anything else, which proves nothing. */
export type DialOutcome = 'connected' | 'refused' | 'failed'

/** Why a member cannot be forced to leave. */
export type ForceLeaveRefusal = 'unknown' | 'self' | 'living'

/** What the driver has to do. Actions are performed in the order they are returned. */
export type SwimAction =
  | { readonly type: 'send'; readonly to: MemberId; readonly message: SwimMessage }
  /** Connect, then report with `dialed`. */
  | { readonly type: 'dial'; readonly id: MemberId; readonly address: string }
  /** Keep the connections to these members. Others may be closed when nobody needs them. Null: keep all. */
  | { readonly type: 'keep'; readonly ids: readonly MemberId[] | null }
  /** The member has failed: close a connection that is still open. A new one will prove that the member is back. */
  | { readonly type: 'close'; readonly id: MemberId }
  /** Exchange the full state with this peer (`fullState`, `merge`). */
  | { readonly type: 'sync'; readonly peer: MemberId }
  | {
      readonly type: 'change'
      readonly member: MemberRecord
      readonly previous: MemberRecord | undefined
    }
  /** The member was removed from the table: it was gone for long, was pruned, or a new identity has taken its name. */
  | { readonly type: 'remove'; readonly member: MemberRecord }
  /**
   * Two living nodes claim one name, and `newcomer`, which may be this node, is not admitted. `by`: the peer that refuses this
   * node. Reported once per pair.
   */
  | {
      readonly type: 'conflict'
      readonly name: string
      readonly holder: { readonly id: MemberId; readonly address: string }
      readonly newcomer: { readonly id: MemberId; readonly address: string }
      readonly by: MemberId | null
    }
  /** The table is full and this member was not admitted. Reported once until there is room again. */
  | { readonly type: 'full'; readonly name: string; readonly id: MemberId }
  | { readonly type: 'leave-acked'; readonly by: MemberId }
  /** Round trip of a ping that the member itself answered. */
  | { readonly type: 'rtt'; readonly id: MemberId; readonly rttMs: number }

/** Shared by the parts of the core. `random` returns numbers in [0, 1). */
export interface CoreContext {
  readonly timings: SwimTimings
  readonly random: () => number
  emit(action: SwimAction): void
}

/** The knobs of the protocol. Durations in milliseconds. Defaults in `DEFAULT_TIMINGS`. */
export interface SwimTimings {
  /** One member is probed per interval (SWIM's protocol period). */
  readonly probeIntervalMs: number
  /** After a direct ping has gone unanswered for this long, others are asked to ping the member. */
  readonly probeTimeoutMs: number
  /** How many others are asked (SWIM's k). */
  readonly indirectChecks: number
  /** Shortest suspicion = this × max(1, log10 n) × probeIntervalMs. */
  readonly suspicionMult: number
  /** Longest suspicion = this × the shortest (Lifeguard). */
  readonly suspicionMaxMult: number
  readonly gossipIntervalMs: number
  readonly gossipNodes: number
  /** For this long failed members still get gossip, so that they can learn of it and refute. */
  readonly gossipToDeadMs: number
  /** An update is sent this × ceil(log10(n + 1)) times. */
  readonly retransmitMult: number
  /** Full state exchange with a random peer. */
  readonly syncIntervalMs: number
  /** Time from the loss of the last connection to the verdict. */
  readonly evidenceTimeoutMs: number
  /** Time between attempts to connect again before that verdict. */
  readonly redialMs: number
  readonly dialBackoffMinMs: number
  readonly dialBackoffMaxMs: number
  /** Failed members are dialled again after 1 to 2 × this. */
  readonly failedRedialMs: number
  /** Most concurrent attempts to connect. */
  readonly dialsMax: number
  readonly leftKeptMs: number
  readonly failedKeptMs: number
  /** If an input is later than this, the process was stalled, and all deadlines move. */
  readonly stallMs: number
  readonly membersMax: number
  /** With more living members than this, a node keeps connections to some of them only. Infinity: always to all. */
  readonly connectionsMax: number
  /** Bytes of piggybacked updates in one message. */
  readonly updatesBytesMax: number
}

/** memberlist's LAN profile, plus ours for connection evidence and reconnection. */
export const DEFAULT_TIMINGS: SwimTimings = Object.freeze({
  probeIntervalMs: 1000,
  probeTimeoutMs: 500,
  indirectChecks: 3,
  suspicionMult: 4,
  suspicionMaxMult: 6,
  gossipIntervalMs: 200,
  gossipNodes: 3,
  gossipToDeadMs: 30_000,
  retransmitMult: 4,
  syncIntervalMs: 30_000,
  evidenceTimeoutMs: 800,
  redialMs: 250,
  dialBackoffMinMs: 1000,
  dialBackoffMaxMs: 10_000,
  failedRedialMs: 5000,
  dialsMax: 16,
  leftKeptMs: 600_000,
  failedKeptMs: 259_200_000,
  stallMs: 250,
  membersMax: 2000,
  connectionsMax: Number.POSITIVE_INFINITY,
  updatesBytesMax: 8192,
})
