import type { EngineName, EtcdSettings, EtcdStatus } from './engines/types.ts'
import { isAgentSession } from './leases/session-names.ts'
import { heldLease, whileHeld } from './leases/while-held.ts'
import type { AutopilotConfig, AutopilotEntry } from './members/autopilot.ts'
import { isOwnOrOrigin, supersedes } from './members/cluster-id.ts'
import {
  CORDON_BY_SHUTDOWN,
  cordonCommand,
  cordonExemptions,
  cordonedByShutdown,
  uncordonCommand,
} from './members/cordon.ts'
import type { LeaderReport } from './members/server-health.ts'
import { roundOf } from './pair/rounds.ts'
import { keyAfter } from './state/key-range.ts'
import {
  ACCESS_PREFIX,
  ADDRESS_PREFIX,
  AUTHORITY_KEY,
  AUTOPILOT_KEY,
  CATALOG_PREFIX,
  CLUSTER_KEYS,
  CORDON_PREFIX,
  clusterKeyOf,
  DNS_JOURNAL_PREFIX,
  DNS_PREFIX,
  FEATURE_CLAIM_PREFIX,
  FEATURE_PREFIX,
  INVITATION_PREFIX,
  keyToText,
  LEASE_PREFIX,
  NOTIFY_PREFIX,
  prefixEnd,
  REBOOT_PREFIX,
  RESTART_PREFIX,
  REVOKED_PREFIX,
  ROUTES_PREFIX,
  SETTINGS_KEY,
  SOURCES_PREFIX,
  textToKey,
} from './state/keys.ts'
import { needsFullRestore, RESTORE_BYTES_MAX } from './state/restore.ts'
import { growthAtWorst, growthBy, recordBytes } from './state/size.ts'
import type { ByteKey, Command, CommandResult, KeyRecord, Session, StateView } from './state/types.ts'

export type { HeldLease, LeaseInfo, Leases } from './leases/while-held.ts'
export type { AutopilotConfig, AutopilotEntry } from './members/autopilot.ts'
export type { LeaderReport, ServerReport } from './members/server-health.ts'
export type {
  ByteKey,
  ChangePosition,
  Command,
  CommandResult,
  KeyRecord,
  KvChange,
  KvEntry,
  KvOperation,
  Session,
  SessionSpec,
  StateView,
  StoreSize,
  TransactionOutcome,
} from './state/types.ts'
export type { EngineName, EtcdSettings, EtcdStatus }
export {
  ACCESS_PREFIX,
  ADDRESS_PREFIX,
  AUTHORITY_KEY,
  AUTOPILOT_KEY,
  CATALOG_PREFIX,
  CLUSTER_KEYS,
  CORDON_BY_SHUTDOWN,
  clusterKeyOf,
  cordonCommand,
  cordonExemptions,
  cordonedByShutdown,
  DNS_JOURNAL_PREFIX,
  DNS_PREFIX,
  FEATURE_CLAIM_PREFIX,
  FEATURE_PREFIX,
  growthAtWorst,
  growthBy,
  heldLease,
  INVITATION_PREFIX,
  isAgentSession,
  isOwnOrOrigin,
  keyAfter,
  keyToText,
  LEASE_PREFIX,
  NOTIFY_PREFIX,
  needsFullRestore,
  prefixEnd,
  REBOOT_PREFIX,
  RESTART_PREFIX,
  RESTORE_BYTES_MAX,
  REVOKED_PREFIX,
  ROUTES_PREFIX,
  recordBytes,
  roundOf,
  SETTINGS_KEY,
  SOURCES_PREFIX,
  supersedes,
  textToKey,
  uncordonCommand,
  whileHeld,
}

/**
 * How fresh a read must be. `stale`: whatever this node has. `default` and `consistent`: at least as new as every write
 * that was acknowledged before the read began; for that the leader confirms with a quorum that it still leads
 * (ReadIndex, Raft thesis 6.4).
 */
export type Consistency = 'stale' | 'default' | 'consistent'

/**
 * The answer to a read: a view that is valid until the next await, and what Consul's headers say about its freshness.
 */
export interface ReadResult {
  readonly view: StateView
  readonly knownLeader: boolean
  /** Milliseconds since this node last heard from a leader; 0 on the leader and after a confirmed read. */
  readonly lastContactMs: number
}

/** The keys of one moment. */
export interface SavedKeys {
  /** Last log entry applied. */
  readonly index: number
  readonly term: number
  readonly clusterId: string | null
  readonly records: readonly KeyRecord[]
  /**
   * ModifyIndex of the key that changed last; 0 without keys. Together with the number of keys it shows whether
   * anything changed.
   */
  readonly modifyIndex: number
  readonly knownLeader: boolean
  readonly lastContactMs: number
}

/**
 * What to watch. A key or prefix fires when an entry at or below it changes, `sessions` when any session is created or
 * ends.
 */
export type WatchSelector =
  | { readonly kind: 'key'; readonly key: ByteKey }
  | { readonly kind: 'prefix'; readonly prefix: ByteKey }
  | { readonly kind: 'sessions' }

/** Selects the cordons. `ConsensusStatus.cordoned` says which nodes are cordoned. */
export const CORDONS: WatchSelector = { kind: 'prefix', prefix: CORDON_PREFIX }

/** A node of the Raft configuration as this node knows it. Fields that only a leader can know are null elsewhere. */
export interface RaftPeer {
  readonly id: string
  readonly voter: boolean
  readonly leader: boolean
  /** An operator has decided that it must not vote. */
  readonly cordoned: boolean
  /** A connection to it is open; true for this node itself. */
  readonly connected: boolean
  /** Leader only: how far its log is known to agree with the leader's. */
  readonly matchIndex: number | null
  /** Leader only: entries of the leader's log that it is not known to have. */
  readonly lag: number | null
  /**
   * Leader only: how the leader replicates to it. `probe`: one append at a time; `replicate`: a full stream;
   * `snapshot`: a snapshot.
   */
  readonly state: 'probe' | 'replicate' | 'snapshot' | null
  /** Leader only: milliseconds since its last answer, or since the election if it has not answered yet. */
  readonly lastHeardMs: number | null
  /** Leader only: how often it was recently lost and came back. */
  readonly flaps: number | null
  /** Leader only: it was recently lost and has not yet been back long enough to get a vote. */
  readonly flapping: boolean | null
}

/** How a client, a node outside the Raft configuration, gets its copy of the state. */
interface FeedStatus {
  /** Id of the member that feeds it; null while it looks for one. */
  readonly feeder: string | null
  /** How many entries it is behind what that member knows to be committed. */
  readonly lag: number
  /** How often it has replaced its whole state. */
  readonly restarts: number
}

/** How a node stands with the only other node of its Raft group, which may have taken the cluster over. */
export interface PairStatus {
  readonly other: string
  /**
   * - `waiting`: it has not heard from the other node since its start, and does not lead.
   * - `unconfirmed`: that wait has run out, and it goes by its own state.
   * - `returning`: the other node has taken over, and stale reads may still show the state from before.
   * - `current`: the other node has confirmed its log, or this node has taken over.
   */
  readonly standing: 'waiting' | 'unconfirmed' | 'returning' | 'current'
}

/** A snapshot of this node's consensus state. Ids are identities (peer ids), not names. */
export interface ConsensusStatus {
  readonly id: string
  /** Null until this node belongs to a cluster. */
  readonly clusterId: string | null
  readonly role: 'leader' | 'follower' | 'candidate' | 'pre-candidate' | 'learner' | 'client' | 'none'
  readonly term: number
  readonly leader: string | null
  readonly commitIndex: number
  readonly appliedIndex: number
  readonly lastLogIndex: number
  readonly firstLogIndex: number
  readonly snapshotIndex: number
  /** Log entries kept in memory and on disk, and the bytes of their data. */
  readonly logEntries: number
  readonly logBytes: number
  /** Milliseconds since the last sign of life of the leader; 0 on the leader, Infinity if there was none. */
  readonly lastContactMs: number
  readonly peers: readonly RaftPeer[]
  /**
   * During a joint configuration, in which two majorities must agree: the new voters and the old ones. Null otherwise.
   */
  readonly joint: { readonly incoming: readonly string[]; readonly outgoing: readonly string[] } | null
  /** Ids of all cordoned nodes, in Raft or not, as this node's state has them. `CORDONS` watches them. */
  readonly cordoned: readonly string[]
  /** Ids of the cordoned nodes that are also drained: they give up what they hold for the cluster. */
  readonly draining: readonly string[]
  /**
   * Id of the recovered cluster that replaced this node's cluster; the node then no longer takes part. Null otherwise.
   */
  readonly supersededBy: string | null
  /** Set once storage failed: the node serves stale reads only. */
  readonly failure: string | null
  /** Set while the disk is full: this node takes no writes, and does not lead unless it is the only voter. */
  readonly diskFull: string | null
  /** Set if the log is in etcd. The leader then only keeps time, and a voter is a node that may become the leader. */
  readonly etcd?: EtcdStatus
  /** Set while this node moves to another engine: what it does or waits for. */
  readonly moving?: string
  /** Set if the Raft group has exactly two nodes. */
  readonly pair?: PairStatus
  /** Set on a client: who feeds it and how well. */
  readonly feed?: FeedStatus
  /** Set on a member that feeds clients: how many entries each is behind. */
  readonly followers?: readonly { readonly id: string; readonly lag: number }[]
}

/** One holder in the history of a lease. */
export interface LeaseTenure {
  readonly lease: string
  readonly holder: string
  readonly fencingToken: number
  /** When it took the lease, by its own clock, in ISO 8601. */
  readonly since: string
  /** Why the lease was free. */
  readonly reason: string
}

/** Keeps a write from committing under access rules that were replaced before it was sent. */
export interface RulesGuard {
  /** The rules that have allowed the write hold every change below `ACCESS_PREFIX` up to this log index. */
  readonly index: number
  /** Called if there may be newer rules. It reads them, and stops the write by throwing. */
  recheck(call: CallOptions): Promise<void>
}

/** Options of every call that may wait. `timeoutMs` bounds the wait for a leader and for the result (default 2,500). */
export interface CallOptions {
  readonly signal?: AbortSignal
  readonly timeoutMs?: number
  /** Hears of each command that the call has proposed, before the call resolves. */
  readonly onApplied?: ((command: Command, result: CommandResult) => void) | undefined
  /** Set on the proposals of a client. Those of the agent itself need no permission. */
  readonly guard?: RulesGuard | undefined
}

/** Options of a renewal. */
export interface RenewOptions extends CallOptions {
  /**
   * The leader need not ask a quorum. It may have been deposed, so the answer promises no time: this is only for a
   * session on which nothing relies yet. Default false.
   */
  readonly unconfirmed?: boolean
  /** While there is no answer, the renewal also goes through other voters, around a connection that stalls. Default false. */
  readonly relayed?: boolean
  /**
   * If the leader is silent, this node campaigns as soon as the others would vote, not after a random time. Only one node of a
   * cluster should ask for this, or their votes split. Default false.
   */
  readonly hurriesElection?: boolean
  /** The caller needs only this much of the TTL. The session keeps any longer time that it has. An older leader grants the whole TTL. */
  readonly forMs?: number
  /**
   * Gets a function that gives the rest of this renewal back: the session may then end `leftMs` after that call, unless it was
   * renewed again. An older leader offers no such function.
   */
  readonly onGranted?: (shorten: (leftMs: number) => void) => void
}

/**
 * The interface of consensus/ for the rest of the program. Only where the agent is put together does anybody use more of
 * it. A caller writes with `propose`, reads a view at a stated consistency with `read`, and learns of changes with
 * `watch`. It may ask any node: each has a copy of the state, answers stale reads and watches from it, and forwards
 * writes and the confirmation of reads to the leader. Our own Raft or etcd stands behind it.
 */
export interface ConsensusClient {
  /**
   * Replicates one command and answers the result of applying it.
   * @throws ConsensusError `CST_NO_LEADER` (nothing written), `CST_OUTCOME_UNKNOWN` (may have been written),
   *   `CST_PROPOSAL_DROPPED` (refused for overload, nothing written), `CST_STORAGE_FAILED`, `CST_STOPPED`,
   *   `CST_DISK_FULL` (nothing written; only where no other node can lead); what the guard throws (nothing written).
   */
  propose(command: Command, options?: CallOptions): Promise<CommandResult>
  /**
   * Waits until the local state is as fresh as asked and returns a view of it.
   * @throws ConsensusError `CST_NO_LEADER` when freshness could not be confirmed in time; never for `stale`.
   */
  read(consistency: Consistency, options?: CallOptions): Promise<ReadResult>
  /**
   * Restarts the time to live of a session, after the leader has confirmed its leadership with a quorum. Writes no log
   * entry. Answers null if there is no such session.
   * @throws ConsensusError as `read`.
   */
  renewSession(id: string, options?: RenewOptions): Promise<Session | null>
  /**
   * The Raft group as its leader sees it, after a quorum has confirmed that it leads.
   * @throws ConsensusError as `read`.
   */
  report(options?: CallOptions): Promise<LeaderReport>
  /** How the leader looks after the servers. @throws ConsensusError as `read`. */
  autopilot(consistency: Consistency, options?: CallOptions): Promise<AutopilotEntry>
  /**
   * Sets how the leader looks after the servers; fields missing in `config` get their defaults. `cas`: write only if
   * this is the ModifyIndex, 0 = only if nobody has set it yet; answers false otherwise.
   * @throws ConsensusError as `propose`
   */
  setAutopilot(config: Partial<AutopilotConfig>, cas?: number, options?: CallOptions): Promise<boolean>
  /**
   * Hands leadership to `to` (an id), or to the voter whose log is furthest, and waits until that node leads. Answers
   * its id.
   * @throws ConsensusError `CST_REFUSED` with the reason, `CST_OUTCOME_UNKNOWN` if nobody has taken over in time,
   *   `CST_NO_LEADER`.
   */
  transferLeadership(to?: string, options?: CallOptions): Promise<string>
  /**
   * Removes a dead node (an id) from the configuration; resolves once that is committed.
   * @throws ConsensusError `CST_REFUSED` with the reason (it leads, it answers, it is no member, too few voters
   *   answer), `CST_MEMBERSHIP_CHANGE_IN_PROGRESS`, `CST_OUTCOME_UNKNOWN`, `CST_NO_LEADER`.
   */
  removePeer(id: string, options?: CallOptions): Promise<void>
  /**
   * Makes a living node (an id) a voter, first a learner if it must catch up. Answers `learner` if it has not caught up
   * in time; the leader then keeps trying for a while.
   * @throws ConsensusError `CST_REFUSED` with the reason (unknown, silent, cordoned, too many voters),
   *   `CST_MEMBERSHIP_CHANGE_IN_PROGRESS`, `CST_OUTCOME_UNKNOWN`, `CST_NO_LEADER`.
   */
  addVoter(id: string, options?: CallOptions): Promise<'voter' | 'learner'>
  /** Forbids a node to vote until `uncordon`. `name` is stored for people. @throws ConsensusError as `propose`. */
  cordon(id: string, name: string, options?: CallOptions): Promise<void>
  /** Cordons a node and makes it give up what it holds for the cluster. @throws ConsensusError as `propose` */
  drain(id: string, name: string, options?: CallOptions): Promise<void>
  /** Lifts the cordon of a node; does nothing if there is none. @throws ConsensusError as `propose`. */
  uncordon(id: string, options?: CallOptions): Promise<void>
  /** Calls `listener` after each applied change that matches. Returns a function that stops it. */
  watch(selector: WatchSelector, listener: () => void): () => void
  status(): ConsensusStatus
  /**
   * Calls `listener` when role, leader, term, configuration, failure or disk space changed. Returns a function that
   * stops it.
   */
  onStatus(listener: (status: ConsensusStatus) => void): () => void
}
