import { EMPTY_CONFIGURATION } from './configuration.ts'
import type { WindowLimits } from './progress.ts'
import type { Entry, HardState, NodeId, SnapshotMeta } from './types.ts'

/** Settings of the protocol. A tick is the driver's unit of time. */
export interface RaftOptions {
  readonly id: NodeId
  /**
   * A follower campaigns after it has heard nothing for a random time between this and twice this many ticks. Default
   * 10.
   */
  readonly electionTicks: number
  /** Ticks between two heartbeats of the leader. Must be well below `electionTicks`. Default 1. */
  readonly heartbeatTicks: number
  /**
   * Ticks between two heartbeats to a learner that has everything. It needs few, because it elects nobody, confirms no
   * read, and gets new entries at once. Must be below `electionTicks`. Default 1.
   */
  readonly learnerHeartbeatTicks: number
  /** Random numbers in [0, 1) for election timeouts. */
  readonly random: () => number
  /** Maximum bytes of entries in one append. Default 1 MiB. */
  readonly appendBytesMax: number
  readonly window: WindowLimits
  /**
   * Proposals are refused while the uncommitted entries exceed this many bytes, so that the log of an isolated leader
   * does not grow for ever.
   */
  readonly uncommittedBytesMax: number
  /** Maximum bytes of entries to apply in one Ready. */
  readonly applyBytesMax: number
  /**
   * Leases for reads (thesis 6.4.1): a leader asks for them, and followers grant them. A follower that grants one votes
   * for nobody for `electionTicks`, whatever it hears about the leader, unless that leader hands over. It does the same
   * after a start, because a granted lease is not stored. Without these leases a dead leader is replaced sooner.
   */
  readonly leaseReads: boolean
}

/** What storage contained when the node started. */
export interface RaftState {
  readonly hardState: HardState
  readonly snapshot: SnapshotMeta
  /** The entries after `logStart`, without gaps. */
  readonly entries: readonly Entry[]
  /**
   * Index and term just before the first entry. They are those of the snapshot, unless entries were kept that it
   * covers.
   */
  readonly logStart: { readonly index: number; readonly term: number }
}

export const RAFT_DEFAULTS = {
  electionTicks: 10,
  heartbeatTicks: 1,
  learnerHeartbeatTicks: 1,
  appendBytesMax: 1 << 20,
  window: { messagesMax: 256, bytesMax: 8 << 20 },
  uncommittedBytesMax: 64 << 20,
  applyBytesMax: 4 << 20,
  leaseReads: false,
} as const

/**
 * Heartbeats of a leader with the default election timeout. There are five in the shortest timeout, so four in a row
 * may be lost. Only the retry of lost messages waits for a heartbeat, and heartbeats are most of what an idle cluster
 * costs.
 */
export const PACE = { heartbeatTicks: 2, learnerHeartbeatTicks: 8 } as const

const NO_HARD_STATE: HardState = { term: 0, vote: '', commit: 0 }

export const EMPTY_STATE: RaftState = {
  hardState: NO_HARD_STATE,
  snapshot: { index: 0, term: 0, configuration: EMPTY_CONFIGURATION },
  entries: [],
  logStart: { index: 0, term: 0 },
}
