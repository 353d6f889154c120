import type { ConsensusStatus } from '../client.ts'
import { type ConsensusError, noLeader, outcomeUnknown } from '../errors.ts'
import { supersedes } from '../members/cluster-id.ts'
import type { MemberOrders } from '../members/member-orders.ts'
import type { Members } from '../members/members.ts'
import { allNodes, changeConfiguration, decodeChange } from '../raft/configuration.ts'
import { EMPTY_STATE, PACE, RAFT_DEFAULTS } from '../raft/options.ts'
import { Raft } from '../raft/raft.ts'
import type { SnapshotPart, SnapshotSubject } from '../snapshots/snapshot-transfer.ts'
import type { Proposal } from '../state/codec.ts'
import type { StateMachine } from '../state/state-machine.ts'
import type { CommandResult, Session } from '../state/types.ts'
import type { Pledge, StoredState, StoreIdentity } from '../storage/log-store.ts'
import type { SnapshotProgress } from '../transport/rpc.ts'
import { REPLICA_DEFAULTS, type ReplicaCollaborators, type ReplicaOptions } from './replica-options.ts'
import { composeReplica, type ReplicaParts } from './replica-parts.ts'
import { Ticker } from './ticker.ts'
import type { Watchers } from './watchers.ts'

/**
 * One member of the Raft group: how it starts, ends and is asked. `Driver` has its loop: ticks and messages in, then
 * persist, send, apply.
 */
export class Replica {
  /** What operators and other nodes order the leader to do about the members. */
  readonly orders: MemberOrders
  readonly #options: Required<ReplicaOptions>
  readonly #with: ReplicaCollaborators
  readonly #parts: ReplicaParts
  readonly #ticker: Ticker
  #starting: Promise<void> | null = null
  #stopping: Promise<void> | null = null

  constructor(options: ReplicaOptions, collaborators: ReplicaCollaborators) {
    this.#options = { ...REPLICA_DEFAULTS, ...options }
    this.#with = collaborators
    this.#parts = composeReplica(this.#options, collaborators, {
      onEnd: () => this.#end(),
      takePart: (stored) => this.#takePart(stored),
      leadershipChanged: (term) => this.#leadershipChanged(term),
    })
    this.orders = this.#parts.orders
    const { driver, status } = this.#parts
    this.#ticker = new Ticker(this.#options.tickMs, {
      clock: collaborators.clock,
      tick: () => driver.tick(),
      mayAct: () => driver.raft?.isVoter() ?? true,
    })
    status.listen(() => this.#ticker.adapt())
  }

  // ---- what it is ----------------------------------------------------------------------------------------------

  get id(): string {
    return this.#options.nodeId
  }

  get state(): StateMachine {
    return this.#parts.applier.state
  }

  get watchers(): Watchers {
    return this.#parts.applier.watchers
  }

  /** Null until this node belongs to a cluster. */
  get identity(): StoreIdentity | null {
    return this.#parts.belonging.identity
  }

  get pledge(): Pledge | null {
    return this.#parts.belonging.pledge
  }

  /** Why this node no longer takes part; null while it does. */
  get ended(): ConsensusError | null {
    return this.#parts.participation.ended
  }

  /**
   * Why nothing can be written here for now; null normally. The node still serves reads and forwards writes to another
   * leader.
   */
  get diskFull(): ConsensusError | null {
    return this.#parts.store.full
  }

  /** Id of the leader as far as this node knows, or ''. */
  get leader(): string {
    return this.#parts.driver.leader
  }

  get isLeader(): boolean {
    return this.#parts.driver.isLeader
  }

  /** Milliseconds since the last message of the leader; 0 on the leader. */
  get lastContactMs(): number {
    return this.#parts.driver.lastContactMs
  }

  /** True if `default` reads may be answered under a lease of the leader. */
  get leaseReads(): boolean {
    return this.#options.leaseReads
  }

  /** Term, log and configuration, from which clients are fed; null until this node belongs to a cluster. */
  get protocol(): Pick<Raft, 'term' | 'log' | 'configuration'> | null {
    return this.#parts.driver.raft
  }

  /** True if this node is part of the configuration it knows. */
  get isMember(): boolean {
    const { raft } = this.#parts.driver
    return raft !== null && allNodes(raft.configuration).includes(this.id)
  }

  /** The ids of the members at the end of the log. After a crash, a node may not know yet that the last change is committed. */
  get nodes(): readonly string[] {
    const { raft } = this.#parts.driver
    if (raft === null) return []
    let { configuration } = raft
    const applied = Math.max(this.state.appliedIndex, raft.log.snapshotIndex)
    for (let index = applied + 1; index <= raft.log.lastIndex; index++) {
      const entry = raft.log.entryAt(index)
      if (entry?.type === 'config')
        configuration = changeConfiguration(configuration, decodeChange(entry.data))
    }
    return allNodes(configuration)
  }

  get members(): Pick<Members, 'has' | 'mustRemember' | 'hasPlace' | 'report'> {
    return this.#parts.members
  }

  status(): ConsensusStatus {
    return this.#parts.status.read()
  }

  onStatus(listener: (status: ConsensusStatus) => void): () => void {
    return this.#parts.status.listen(listener)
  }

  // ---- life cycle ----------------------------------------------------------------------------------------------

  /** Opens the store. If it belongs to a cluster, the node takes part in that cluster again. @throws ConsensusError */
  start(): Promise<void> {
    this.#starting ??= this.#start()
    return this.#starting
  }

  async #start(): Promise<void> {
    await this.#parts.belonging.open()
    if (this.#parts.participation.isStopping) return
    this.#parts.duties.start(this.#with.clock.now())
    this.#ticker.start()
  }

  async #takePart(stored: StoredState): Promise<void> {
    const snapshot = stored.snapshot ?? EMPTY_STATE.snapshot
    const saved = snapshot.index > 0 ? this.#parts.store.readSnapshot() : null
    if (saved !== null) await this.#parts.applier.restore(saved.records)
    const { hardState, entries, logStart } = stored
    const { leaseReads } = this.#options
    const raft = new Raft(
      { ...RAFT_DEFAULTS, ...PACE, id: this.id, random: this.#with.random, leaseReads },
      { hardState, snapshot, entries, logStart },
    )
    this.#parts.applier.replays(raft.log.lastIndex)
    this.#parts.driver.drive(raft)
  }

  /** `Belonging.setPledge`. @throws ConsensusError */
  setPledge(pledge: Pledge | null): Promise<void> {
    return this.#parts.belonging.setPledge(pledge)
  }

  /** `Belonging.initialise`: founds a cluster, or becomes part of one. @throws ConsensusError */
  initialise(clusterId: string, founders: readonly string[] | null): Promise<void> {
    return this.#parts.belonging.initialise(clusterId, founders)
  }

  #leadershipChanged(term: number): void {
    const { log } = this.#with
    this.#parts.duties.leadershipChanged()
    if (this.isLeader) {
      log.info({ term, isLeader: true }, 'this node leads the cluster')
      return
    }
    this.#parts.proposals.rejectPending(outcomeUnknown())
    if (!this.#parts.participation.hasEnded) log.info({ term, isLeader: false }, 'this node leads no longer')
  }

  /**
   * The cluster of this node was recovered without it and continues as `clusterId`. From now on this node takes no part
   * in the old cluster: together with other nodes that were thought dead, it could elect a leader there. Does nothing
   * if `clusterId` does not supersede its own.
   */
  retire(clusterId: string): void {
    if (this.identity !== null && supersedes(clusterId, this.identity.clusterId))
      this.#parts.participation.supersede(clusterId)
  }

  /** Stops taking part, rejects everything that waits, and closes the store. */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop()
    return this.#stopping
  }

  async #stop(): Promise<void> {
    this.#ticker.stop()
    this.#parts.participation.stop()
    this.#parts.store.giveUp()
    this.#parts.snapshots.stop()
    try {
      await this.#parts.driver.written()
      await this.#parts.snapshots.saved()
      // Only the commit index can be left to write. On a full disk it may stay unwritten.
      if (this.#parts.participation.failure === null && this.diskFull === null)
        await this.#parts.writer.finish()
    } finally {
      await this.#parts.store.close()
    }
  }

  /**
   * Rejects everything that waits. Writes in the log may still be replicated and survive this node, so their outcome is
   * unknown.
   */
  #end(): void {
    const error = this.ended ?? noLeader()
    this.#parts.pacer.releaseAll()
    this.#parts.proposals.rejectQueued(error)
    this.#parts.proposals.rejectPending(outcomeUnknown(error))
    this.#parts.reads.rejectAll(error)
    this.#parts.applier.rejectWaiting(error)
    this.#parts.expiry.clear()
    this.#parts.status.notice()
  }

  // ---- what others send ----------------------------------------------------------------------------------------

  /** `Inbox.receive`: takes a frame from the peer `from`, which the transport has authenticated. */
  receive(from: string, payload: Uint8Array): void {
    this.#ticker.catchUp()
    this.#parts.inbox.receive(from, payload)
  }

  /** `Inbox.snapshotProgress`. @throws ConsensusError */
  snapshotProgress(from: string, about: SnapshotSubject): Promise<SnapshotProgress> {
    return this.#parts.inbox.snapshotProgress(from, about)
  }

  /** `Inbox.receiveSnapshot`. @throws ConsensusError, CodecError */
  receiveSnapshot(from: string, part: SnapshotPart): Promise<void> {
    this.#ticker.catchUp()
    return this.#parts.inbox.receiveSnapshot(from, part)
  }

  /** The connection to a peer broke, or the failure detector gave it up. */
  peerLost(peer: string): void {
    this.#ticker.catchUp()
    this.#parts.driver.peerLost(peer)
  }

  /** Starts the election of the only voter. Call it when `mayLead` has become true. */
  leadIfAlone(): void {
    this.#parts.driver.leadIfAlone()
  }

  /** `Raft.hurryElection`. */
  hurryElection(): void {
    this.#parts.driver.hurryElection()
  }

  // ---- proposals and reads -------------------------------------------------------------------------------------

  /** `ProposalIntake.propose`: proposes on this node. @throws ConsensusError */
  proposeLocal(record: Proposal): Promise<CommandResult> {
    return this.#parts.intake.propose(record)
  }

  /**
   * Confirms leadership with a quorum and answers the index that a read must wait for. `mayUseLease`: a valid read
   * lease is enough, if such leases are on.
   * @throws ConsensusError
   */
  confirmRead(mayUseLease: boolean): Promise<number> {
    const { raft } = this.#parts.driver
    const { ended } = this
    if (ended !== null) return Promise.reject(ended)
    if (raft === null || !this.isLeader) return Promise.reject(noLeader())
    if (mayUseLease && this.leaseReads && !raft.leaseForfeited && this.#parts.readLease.isValid)
      return Promise.resolve(raft.log.committedIndex)
    const confirmed = this.#parts.reads.wait((id) => raft.readIndex(id, mayUseLease))
    this.#parts.driver.pump()
    return confirmed
  }

  /** `AwaitedFollowers.serves`. */
  noteServing(peer: string): void {
    this.#parts.awaited.serves(peer)
  }

  /** Tells a peer the commit index without delay, because a client of that peer is about to read. */
  tellCommit(peer: string): void {
    this.#parts.pacer.release(peer)
  }

  /** `Applier.waitApplied`: resolves once everything up to `index` is applied here. */
  waitApplied(index: number): { promise: Promise<void>; cancel: () => void } {
    return this.#parts.applier.waitApplied(index, this.ended)
  }

  /** `SessionExpiry.renew`. It promises time only on a leader that has just confirmed its leadership. @throws ConsensusError */
  renew(id: string, receipt?: string, forMs?: number): Session | null {
    const session = this.#parts.sessions.renew(id, receipt, forMs)
    if (session !== null && forMs !== undefined && forMs < session.expiresAfterMs) this.#endExpiredIn(forMs)
    return session
  }

  /** `StandingRenewals.begin`. */
  renewStanding(node: string, session: string): boolean {
    return this.#parts.standing.begin(node, session)
  }

  /** `SessionExpiry.shorten`. */
  shorten(id: string, receipt: string, leftMs: number): void {
    if (this.#parts.sessions.shorten(id, receipt, leftMs)) this.#endExpiredIn(leftMs)
  }

  /** Somebody waits for the end of a session with less than its full time, so that is not left to the next tick. */
  #endExpiredIn(leftMs: number): void {
    // A timer may fire before its time on the clock.
    setTimeout(() => this.#parts.duties.endExpired(this.#with.clock.now()), leftMs + 2).unref()
  }
}
