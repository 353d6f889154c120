/**
 * Identity of a Raft node. It is unique for all time, never empty, and never reused after the storage of the node was
 * lost (failure catalog B13, B24).
 */
export type NodeId = string

/** `normal`: a command, or an empty entry of a new leader. `config`: a change of the configuration. */
export type EntryType = 'normal' | 'config'

/** One entry of the replicated log (Raft paper §5.3). */
export interface Entry {
  readonly index: number
  readonly term: number
  readonly type: EntryType
  readonly data: Uint8Array
}

/** What must be durable before any message that depends on it is sent (Raft paper, figure 2). */
export interface HardState {
  readonly term: number
  /** Who got this node's vote in `term`; '' = nobody. */
  readonly vote: NodeId
  readonly commit: number
}

/**
 * Who takes part. `votersOutgoing` has entries only during a joint configuration (paper §6). `learnersNext` are voters
 * of the outgoing half that become learners when the joint configuration is left.
 */
export interface Configuration {
  readonly voters: readonly NodeId[]
  readonly votersOutgoing: readonly NodeId[]
  readonly learners: readonly NodeId[]
  readonly learnersNext: readonly NodeId[]
  /** The leader leaves the joint configuration as soon as it is applied. */
  readonly autoLeave: boolean
}

/** One step of a configuration change. */
export interface ConfigChangeStep {
  readonly kind: 'addVoter' | 'addLearner' | 'remove'
  readonly node: NodeId
}

/** A change of the configuration. No steps: leave the joint configuration. */
export interface ConfigChange {
  readonly steps: readonly ConfigChangeStep[]
}

/** What a snapshot covers: everything up to and including `index`. */
export interface SnapshotMeta {
  readonly index: number
  readonly term: number
  readonly configuration: Configuration
}

/** Kinds of message; the pairs are request and response. */
export type MessageType =
  | 'append'
  | 'appendResponse'
  | 'heartbeat'
  | 'heartbeatResponse'
  | 'preVote'
  | 'preVoteResponse'
  | 'vote'
  | 'voteResponse'
  | 'snapshot'
  | 'timeoutNow'

/**
 * A message between two nodes. Fields that a type does not use are 0, '' or empty, so that every message has one shape.
 */
export interface Message {
  readonly type: MessageType
  readonly from: NodeId
  readonly to: NodeId
  readonly term: number
  /**
   * append: index before the first entry; appendResponse: acknowledged or refused index; (pre)vote: last index of the
   * candidate.
   */
  readonly index: number
  /** Term of the entry at `index`; for a refusal the term at `rejectHint`. */
  readonly logTerm: number
  readonly entries: readonly Entry[]
  readonly commit: number
  readonly reject: boolean
  /** Index at which a refused leader should try next. */
  readonly rejectHint: number
  /**
   * heartbeat and its response: position of the newest read that waits for confirmation. preVote, vote: term of the
   * entry at `commit`; older releases send 0.
   */
  readonly context: number
  /** vote: sent because the leader hands over, so receivers do not protect that leader. */
  readonly transfer: boolean
  /** heartbeat: the leader asks for a lease; heartbeatResponse: granted, see `RaftOptions.leaseReads`. */
  readonly lease: boolean
  readonly snapshot: SnapshotMeta | null
}

/** The role of a node (paper §5.1; pre-candidate: thesis §9.6). */
export type Role = 'follower' | 'pre-candidate' | 'candidate' | 'leader'

/** Names a write. The driver passes it to `Raft.persisted` when the write is durable. */
export interface PersistToken {
  readonly epoch: number
  readonly lastIndex: number
  readonly snapshotIndex: number
}

/**
 * Work for the driver, in this order: write `hardState`, `entries` and `snapshot` durably; only then send
 * `messagesAfterPersist` and call `persisted(token)`. `messages` may leave at once. Writes happen one after another in
 * the order of the Readies. An entry at index i replaces everything stored at i and after it.
 */
export interface Ready {
  readonly hardState: HardState | null
  /** True if the write must be synced before it counts: entries, term or vote changed. */
  readonly mustSync: boolean
  readonly entries: readonly Entry[]
  readonly snapshot: SnapshotMeta | null
  readonly messages: readonly Message[]
  readonly messagesAfterPersist: readonly Message[]
  /** Committed and durable entries: apply them in order, then call `applied`. */
  readonly committed: readonly Entry[]
  readonly reads: readonly ReadState[]
  readonly token: PersistToken
}

/** A confirmed read: answer it once everything up to `index` is applied. */
export interface ReadState {
  readonly id: number
  /** −1: leadership was lost before a quorum confirmed the read. */
  readonly index: number
  /** Those who confirmed the read also granted a lease. It counts from before the read was registered. */
  readonly lease: boolean
}

/** Index and term of a proposal, or why it was refused. */
export type ProposeResult =
  | { readonly index: number; readonly term: number }
  | { readonly dropped: 'not-leader' | 'transferring' | 'overloaded' | 'change-pending' }

/** A broken invariant of the protocol. The node must stop: going on would risk the data. */
export class InvariantError extends Error {
  constructor(message: string) {
    super(`raft invariant violated: ${message}`)
    this.name = 'InvariantError'
  }
}

/**
 * The leader counts entries as acknowledged by this node that its log does not have. The node must stop. It must not
 * have them sent again either: its acknowledgement was counted for a quorum, and until it has them again, its vote
 * could elect a leader without a committed entry (failure catalog B24).
 */
export class LostEntriesError extends InvariantError {
  readonly commit: number
  readonly lastIndex: number

  constructor(commit: number, lastIndex: number) {
    super(`commit ${commit} is within the log (last ${lastIndex})`)
    this.name = 'LostEntriesError'
    this.commit = commit
    this.lastIndex = lastIndex
  }
}

/** Throws InvariantError with `sentence` unless `condition` holds. Active in production. */
export function invariant(condition: boolean, sentence: string): asserts condition {
  if (!condition) throw new InvariantError(sentence)
}
