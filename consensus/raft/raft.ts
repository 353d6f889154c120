import { answerAppend } from './append.ts'
import { askForVotes, type CampaignKind } from './campaign.ts'
import { allVoters, changeConfiguration, decodeChange, isVoter } from './configuration.ts'
import { ElectionTimer } from './election-timer.ts'
import { Leadership } from './leadership.ts'
import { RaftLog } from './log.ts'
import type { RaftOptions, RaftState } from './options.ts'
import { Outgoing } from './outgoing.ts'
import type { Progress } from './progress.ts'
import { jointVote } from './quorum.ts'
import {
  type ConfigChange,
  type Configuration,
  type Entry,
  type HardState,
  invariant,
  LostEntriesError,
  type Message,
  type MessageType,
  type NodeId,
  type PersistToken,
  type ProposeResult,
  type Ready,
  type Role,
  type SnapshotMeta,
} from './types.ts'

/**
 * One Raft node as a pure state machine: no I/O, no clock, and no randomness but the injected one. Its driver calls an
 * input (`tick`, `step`, `propose`, `readIndex`, …), and then takes the output with `ready()` as long as `hasReady()`
 * is true. A `Ready` says what to write, send, apply and answer. The driver must keep these rules:
 *
 * 1. Write the Readies in order. Send the `messagesAfterPersist` of one, and call `persisted`, only when its write is
 *    durable. All other messages may leave at once, and further input may come while a write is under way.
 * 2. Apply the `committed` entries in order, those of type `config` with `applyConfiguration`, and then call `applied`.
 *    A change of the configuration takes effect when it is applied, not when it is appended.
 * 3. Stop the node when a call throws: an invariant is broken, and going on would risk the data.
 *
 * Sources: Ongaro & Ousterhout, "In Search of an Understandable Consensus Algorithm" (paper); Ongaro's thesis for
 * transfer (3.10), stickiness (4.2.3), ReadIndex (6.4) and pre-vote (9.6).
 */
export class Raft {
  readonly id: NodeId
  readonly log: RaftLog
  term: number
  vote: NodeId
  leader: NodeId = ''
  role: Role = 'follower'
  configuration: Configuration
  /** How often this node has asked for pre-votes and votes, and how often it has won, since its start. */
  readonly campaigns = { preVotes: 0, elections: 0, won: 0 }
  readonly #options: RaftOptions
  readonly #timer: ElectionTimer
  readonly #leadership: Leadership
  readonly #votes = new Map<NodeId, boolean>()
  /** The last term in which this node gave up its pre-vote round for a rival. */
  #concededTerm = -1
  /**
   * False while this node's disk takes no writes. If it won an election then, the cluster would have no working leader.
   */
  canCampaign = true
  readonly #outgoing: Outgoing
  #snapshot: SnapshotMeta
  #pendingSnapshot: SnapshotMeta | null = null
  #reportedHardState: HardState

  constructor(options: RaftOptions, state: RaftState) {
    invariant(options.heartbeatTicks < options.electionTicks, 'heartbeats are more frequent than elections')
    invariant(options.learnerHeartbeatTicks < options.electionTicks, 'learners hear of their leader')
    this.id = options.id
    this.#options = options
    this.term = state.hardState.term
    this.vote = state.hardState.vote
    this.#reportedHardState = state.hardState
    this.#snapshot = state.snapshot
    this.configuration = state.snapshot.configuration
    this.log = new RaftLog(
      state.logStart,
      state.entries,
      Math.max(state.hardState.commit, state.snapshot.index),
    )
    this.log.applyingIndex = state.snapshot.index
    this.log.appliedIndex = state.snapshot.index
    this.#timer = new ElectionTimer(options, options.leaseReads && this.term > 0)
    this.#outgoing = new Outgoing(this.id, () => this.term)
    this.#leadership = new Leadership(options, this, this.#outgoing)
    this.#becomeFollower(this.term, '')
  }

  /** True if this node takes part in elections. */
  isVoter(): boolean {
    return isVoter(this.configuration, this.id)
  }

  /**
   * True on a leader that has applied an entry of its own term. It has then also applied everything that its
   * predecessors committed, so it knows who is in the configuration.
   */
  isCurrent(): boolean {
    return this.role === 'leader' && this.log.termAt(this.log.appliedIndex) === this.term
  }

  /** What this node, while it leads, knows about the log of each member. */
  get progress(): ReadonlyMap<NodeId, Progress> {
    return this.#leadership.replication.progress
  }

  /** The node to which this leader is handing over; '' if none. */
  get transferTo(): NodeId {
    return this.#leadership.transfer.to
  }

  /** `Transfer.leaseForfeited`: true if this leader may no longer hold a lease in this term. */
  get leaseForfeited(): boolean {
    return this.#leadership.transfer.leaseForfeited
  }

  /** Bytes of this leader's entries that no quorum has yet. */
  get uncommittedBytes(): number {
    return this.#leadership.uncommittedBytes
  }

  /** Rounds of heartbeats sent to confirm reads, since the start. */
  get readRounds(): number {
    return this.#leadership.reads.rounds
  }

  get latestSnapshot(): SnapshotMeta {
    return this.#snapshot
  }

  /** True while a follower waits for a newer snapshot than the latest. */
  get needsSnapshot(): boolean {
    return this.#leadership.replication.neededSnapshotIndex > this.#snapshot.index
  }

  // ---- inputs ------------------------------------------------------------------------------------------------

  /** One unit of time passed. */
  tick(): void {
    this.#timer.tick()
    if (this.role === 'leader') this.#tickLeader()
    else if (this.#timer.isDue && this.#mayCampaign() && !this.#leaseBinds()) this.#campaign('preVote')
  }

  /** Starts an election now, as if the timeout had passed. */
  campaign(): void {
    if (this.role !== 'leader' && this.#mayCampaign() && !this.#leaseBinds()) this.#campaign('preVote')
  }

  /**
   * Evidence (a closed connection, a verdict of the failure detector) suggests that the current leader is gone. This
   * node campaigns at its next tick, and no longer refuses candidates to protect that leader. If the leader is alive, this does not
   * disrupt it: most nodes still hear it and keep refusing, and its next message protects it here again.
   */
  leaderUnreachable(): void {
    if (this.role !== 'follower' || this.leader === '' || this.leader === this.id) return
    this.#timer.leaderLost()
  }

  /**
   * Skips the random part of the election timeout. A node whose leader has been silent for the shortest timeout asks for pre-votes
   * now, and again with each call, because the others may protect that leader a moment longer. An election that is under way goes on.
   */
  hurryElection(): void {
    const isLeaderSilent = this.role === 'follower' && this.leader !== '' && this.#timer.isShortestOver
    if (isLeaderSilent || this.role === 'pre-candidate') this.campaign()
  }

  /** Adds entries to the log if this node leads. */
  propose(payloads: readonly Uint8Array[]): ProposeResult {
    if (this.role !== 'leader' || !this.progress.has(this.id)) return { dropped: 'not-leader' }
    invariant(payloads.length > 0, 'a proposal holds something')
    return this.#leadership.propose(payloads)
  }

  /**
   * Proposes a change of the configuration. Refused while another change is under way, and until an entry of this
   * leader's term is committed (failure catalog B2, B3).
   * @throws InvariantError for a change that makes no sense
   */
  proposeChange(change: ConfigChange): ProposeResult {
    if (this.role !== 'leader') return { dropped: 'not-leader' }
    return this.#leadership.proposeChange(change)
  }

  /**
   * Asks a quorum to confirm a read; the answer is a ReadState with this id. False if this node does not lead.
   * `wantsLease`: also asks those who confirm for a lease.
   */
  readIndex(id: number, wantsLease = false): boolean {
    if (this.role !== 'leader') return false
    this.#leadership.readIndex(id, wantsLease)
    return true
  }

  /** Hands leadership to `to`, a voter. False if this node does not lead or `to` cannot take over. */
  transferLeadership(to: NodeId): boolean {
    return this.role === 'leader' && to !== this.id && this.#leadership.handOver(to)
  }

  /**
   * The driver cannot reach these nodes at all. A leader without a quorum then steps down at once, not only at the next
   * quorum check, so that clients hear "no leader" instead of waiting.
   */
  quorumUnreachable(unreachable: ReadonlySet<NodeId>): void {
    if (this.role === 'leader' && this.#leadership.replication.isCutOff(this.configuration, unreachable))
      this.#becomeFollower(this.term, '')
  }

  /** Gives up leadership so that another node can take it. False if this node does not lead or is the only voter. */
  stepDown(): boolean {
    if (this.role !== 'leader' || allVoters(this.configuration).length === 1) return false
    this.#becomeFollower(this.term, '')
    return true
  }

  /** The transport could not deliver to `id`: appends sent without waiting for an answer may be lost. */
  reportUnreachable(id: NodeId): void {
    if (this.role === 'leader') this.#leadership.replication.unreachable(id)
  }

  /** The snapshot sent to `id` arrived or failed. Replication resumes with the next heartbeat. */
  reportSnapshot(id: NodeId, ok: boolean): void {
    if (this.role === 'leader') this.#leadership.replication.snapshotEnded(id, ok)
  }

  /** The driver has saved a snapshot of the applied state. Forgets the entries up to `compactTo`. */
  snapshotSaved(meta: SnapshotMeta, compactTo: number): void {
    if (meta.index <= this.#snapshot.index) return
    this.#snapshot = meta
    this.log.compact(Math.min(compactTo, meta.index))
  }

  // ---- outputs -----------------------------------------------------------------------------------------------

  #hardState(): HardState {
    return { term: this.term, vote: this.vote, commit: this.log.committedIndex }
  }

  #hardStateChanged(): boolean {
    const { term, vote, commit } = this.#reportedHardState
    return term !== this.term || vote !== this.vote || commit !== this.log.committedIndex
  }

  hasReady(): boolean {
    return (
      !this.#outgoing.isEmpty() ||
      this.log.hasUnstable() ||
      this.log.hasCommitted() ||
      this.#pendingSnapshot !== null ||
      this.#leadership.reads.hasDone() ||
      this.#leadership.reads.needsRound() ||
      this.#hardStateChanged()
    )
  }

  /** Takes everything there is to do now. See `Ready` for the order that the driver must keep. */
  ready(): Ready {
    if (this.role === 'leader' && this.#leadership.reads.needsRound()) this.#leadership.broadcastHeartbeat()
    const hardState = this.#hardStateChanged() ? this.#hardState() : null
    const { term, vote } = this.#reportedHardState
    const entries = this.log.takeUnstable()
    const snapshot = this.#pendingSnapshot
    const mustSync = entries.length > 0 || snapshot !== null || term !== this.term || vote !== this.vote
    if (hardState !== null) this.#reportedHardState = hardState
    const ready: Ready = {
      hardState,
      mustSync,
      entries,
      snapshot,
      ...this.#outgoing.take(),
      committed: this.log.takeCommitted(this.#options.applyBytesMax),
      reads: this.#leadership.reads.takeDone(),
      token: {
        epoch: this.log.epoch,
        lastIndex: this.log.takenIndex,
        snapshotIndex: snapshot?.index ?? 0,
      },
    }
    this.#pendingSnapshot = null
    return ready
  }

  /**
   * The write of a Ready is durable. Has no effect if the log was truncated since. Example A→B→A: entry A is written,
   * then replaced by B, then by A again. The end of the first write must not vouch for A while B is still on its way to
   * the disk.
   */
  persisted(token: PersistToken): void {
    if (token.epoch !== this.log.epoch) return
    this.log.stableIndex = Math.max(this.log.stableIndex, token.lastIndex)
    if (this.role === 'leader') this.#leadership.persisted(this.id, this.log.stableIndex)
  }

  /** Everything up to `index` is applied. A leader then leaves a joint configuration it has entered. */
  applied(index: number): void {
    this.log.applied(index)
    if (this.role === 'leader') this.#leadership.maybeLeaveJoint()
  }

  /** Applies a committed configuration entry, in log order with the others. */
  applyConfiguration(entry: Entry): Configuration {
    invariant(entry.type === 'config', 'only configuration entries change the configuration')
    this.#setConfiguration(changeConfiguration(this.configuration, decodeChange(entry.data)))
    return this.configuration
  }

  // ---- messages ----------------------------------------------------------------------------------------------

  /** Handles one message from a peer, or from this node itself (its own vote, once that is durable). */
  step(message: Message): void {
    const isVoteRequest = message.type === 'preVote' || message.type === 'vote'
    if (isVoteRequest && !message.transfer && this.#leaseBinds()) return
    if (message.term > this.term) {
      // Stickiness (thesis 4.2.3): while a leader is heard, nobody can depose it with a higher term.
      if (isVoteRequest && !message.transfer && this.#leaderHolds()) return
      const keepsTerm = message.type === 'preVote' || (message.type === 'preVoteResponse' && !message.reject)
      if (!keepsTerm) {
        const fromLeader = ['append', 'heartbeat', 'snapshot'].includes(message.type)
        this.#becomeFollower(message.term, fromLeader ? message.from : '')
      }
    } else if (message.term < this.term) {
      this.#stepOldTerm(message)
      return
    }
    const isRefusal =
      message.reject && (message.type === 'voteResponse' || message.type === 'preVoteResponse')
    if (isRefusal) this.#learnCommit(message)
    if (message.type === 'vote' || message.type === 'preVote') this.#handleVoteRequest(message)
    else if (this.role === 'leader') this.#stepLeader(message)
    else this.#stepFollower(message)
  }

  /**
   * Answers a message of an older term. Without these two answers a node with a higher term could never rejoin
   * (failure catalog B15).
   */
  #stepOldTerm(message: Message): void {
    if (message.type === 'append' || message.type === 'heartbeat') {
      this.#outgoing.send('appendResponse', message.from, { reject: false, index: 0 })
    } else if (message.type === 'preVote') {
      this.#outgoing.sendAfterPersist('preVoteResponse', message.from, { reject: true })
    }
  }

  /** True if a lease that this node has granted, or may have granted before its start, forbids it to vote. */
  #leaseBinds(): boolean {
    return this.#timer.leaseGranted && this.role !== 'leader' && allVoters(this.configuration).length > 1
  }

  #leaderHolds(): boolean {
    if (this.role === 'leader') return true
    return this.leader !== '' && this.#timer.leaderHolds
  }

  #handleVoteRequest(message: Message): void {
    const isPre = message.type === 'preVote'
    const type: MessageType = isPre ? 'preVoteResponse' : 'voteResponse'
    const free = this.vote === '' && this.leader === ''
    const mayVote = this.vote === message.from || free || (isPre && message.term > this.term)
    if (mayVote && this.log.isUpToDate(message.index, message.logTerm)) {
      // A grant carries the term asked for: for a pre-vote that is the candidate's next term.
      this.#outgoing.sendAfterPersist(type, message.from, { term: message.term })
      if (isPre) this.#makeWayFor(message)
      else {
        this.#timer.restart()
        this.vote = message.from
      }
    } else {
      if (this.role !== 'leader') this.#learnCommit({ commit: message.commit, logTerm: message.context })
      const commit = this.log.committedIndex
      const logTerm = this.log.termAt(commit) ?? 0
      this.#outgoing.sendAfterPersist(type, message.from, { reject: true, commit, logTerm })
      // Both miss the leader, and only this node has its last entries. Waiting for the next tick would delay the election.
      if (isPre && this.role === 'follower' && this.leader !== '' && this.#timer.isDue) this.campaign()
    }
  }

  /**
   * Keeps this node from standing against a node to which it has just granted a pre-vote. Two pre-candidates grant each
   * other's, so both would vote for themselves, and the split vote would cost a whole timeout. The one with the older
   * log concedes, or with equal logs the one with the higher id. It does so once in a term, because its rival may be
   * cut off from the others.
   */
  #makeWayFor({ from, index, logTerm }: Message): void {
    if (this.role === 'pre-candidate') {
      const isTie = index === this.log.lastIndex && logTerm === this.log.lastTerm
      if ((isTie && this.id < from) || this.#concededTerm === this.term) return
      this.#concededTerm = this.term
      this.#becomeFollower(this.term, '')
    }
    this.#timer.stopHurrying()
  }

  /**
   * A refusal says how far the refusing node knows the log to be committed. Without it two nodes can wait for each
   * other for ever. Example: n1 and n2 vote. n2 leads, commits its own removal, steps down and no longer campaigns. n1
   * has that entry but does not know that it is committed, so it needs the vote of n2, whose log is longer. If both
   * have the entry, it is committed for both (log matching, paper §5.3). A request for votes says the same, because
   * the node with the shorter log may be the only one that knows.
   */
  #learnCommit({ commit, logTerm }: Pick<Message, 'commit' | 'logTerm'>): void {
    if (logTerm > 0 && this.log.matches(commit, logTerm)) this.log.commitTo(commit)
  }

  #stepFollower(message: Message): void {
    switch (message.type) {
      case 'append':
      case 'heartbeat':
      case 'snapshot':
        if (this.role !== 'follower') this.#becomeFollower(this.term, message.from)
        this.#heardLeader(message.from)
        if (message.type === 'append')
          this.#outgoing.sendAfterPersist('appendResponse', message.from, answerAppend(this.log, message))
        else if (message.type === 'heartbeat') this.#handleHeartbeat(message)
        else this.#handleSnapshot(message)
        break
      case 'preVoteResponse':
        if (this.role === 'pre-candidate') this.#handleVoteResponse(message)
        break
      case 'voteResponse':
        if (this.role === 'candidate') this.#handleVoteResponse(message)
        break
      case 'timeoutNow':
        if (this.role === 'follower' && this.#mayCampaign()) this.#campaign('transfer')
        break
      default:
        break
    }
  }

  #heardLeader(from: NodeId): void {
    invariant(
      this.leader === '' || this.leader === from,
      `two leaders in term ${this.term}: ${this.leader}, ${from}`,
    )
    this.#timer.heardLeader()
    this.leader = from
  }

  #handleHeartbeat(message: Message): void {
    const { commit } = message
    // A leader sends no higher commit index than this node has acknowledged.
    if (commit > this.log.lastIndex) throw new LostEntriesError(commit, this.log.lastIndex)
    this.log.commitTo(commit)
    const lease = message.lease && this.#options.leaseReads
    if (lease) this.#timer.grantLease()
    this.#outgoing.send('heartbeatResponse', message.from, { context: message.context, lease })
  }

  #handleSnapshot(message: Message): void {
    const { snapshot } = message
    invariant(snapshot !== null, 'a snapshot message carries its description')
    // A node that was just added is not in the configuration of an older snapshot. Later entries add it.
    const useful = snapshot.index > this.log.committedIndex
    if (useful && !this.log.matches(snapshot.index, snapshot.term)) {
      this.log.restore(snapshot)
      this.#snapshot = snapshot
      this.#pendingSnapshot = snapshot
      this.configuration = snapshot.configuration
      this.#syncReplication()
    } else if (useful) {
      this.log.commitTo(snapshot.index)
    }
    this.#outgoing.sendAfterPersist('appendResponse', message.from, { index: this.log.committedIndex })
  }

  #handleVoteResponse(message: Message): void {
    if (!this.#votes.has(message.from)) this.#votes.set(message.from, !message.reject)
    const result = jointVote(this.configuration, this.#votes)
    if (result === 'won') {
      if (this.role === 'pre-candidate') this.#campaign('vote')
      else this.#becomeLeader()
    } else if (result === 'lost') {
      // The vote of this term stays: clearing it on a step-down within the term would elect two leaders (failure catalog B7).
      this.#becomeFollower(this.term, '')
    }
  }

  #stepLeader(message: Message): void {
    const fromLeader =
      message.type === 'append' || message.type === 'heartbeat' || message.type === 'snapshot'
    invariant(!fromLeader, `two leaders in term ${this.term}: ${this.id}, ${message.from}`)
    this.#leadership.step(message)
  }

  // ---- roles -------------------------------------------------------------------------------------------------

  #reset(term: number): void {
    if (term !== this.term) {
      invariant(term > this.term, 'the term never decreases')
      this.term = term
      this.vote = ''
      this.#timer.stopHurrying()
    }
    this.leader = ''
    this.#timer.reset()
    this.#votes.clear()
    this.#leadership.reset(this.role === 'leader')
  }

  #becomeFollower(term: number, leader: NodeId): void {
    this.#reset(term)
    this.role = 'follower'
    this.leader = leader
  }

  #becomeLeader(): void {
    invariant(this.role === 'candidate', 'only a candidate becomes leader')
    this.campaigns.won++
    this.#reset(this.term)
    this.role = 'leader'
    this.leader = this.id
    this.#leadership.begin()
  }

  #mayCampaign(): boolean {
    return (
      this.canCampaign && this.isVoter() && this.#pendingSnapshot === null && !this.log.hasUnappliedChange()
    )
  }

  #campaign(kind: CampaignKind): void {
    if (kind === 'preVote') {
      this.campaigns.preVotes++
      this.#reset(this.term)
      this.role = 'pre-candidate'
    } else {
      this.campaigns.elections++
      this.#reset(this.term + 1)
      this.role = 'candidate'
      this.vote = this.id
    }
    const { id, log, configuration } = this
    const term = kind === 'preVote' ? this.term + 1 : this.term
    askForVotes(kind, { id, term, log, configuration }, this.#outgoing)
  }

  #tickLeader(): void {
    if (this.#timer.isShortestOver) {
      this.#timer.restart()
      if (!this.#leadership.replication.checkQuorum(this.configuration)) {
        this.#becomeFollower(this.term, '')
        return
      }
    }
    this.#leadership.tick()
  }

  // ---- configuration -----------------------------------------------------------------------------------------

  #setConfiguration(configuration: Configuration): void {
    this.configuration = configuration
    this.#syncReplication()
    // This also applies to a candidate: a refusal may have told it that its removal is committed, and the votes it
    // still gets would elect it.
    if (this.role !== 'follower' && !isVoter(configuration, this.id)) this.#becomeFollower(this.term, '')
    if (this.role === 'leader') this.#leadership.configured()
  }

  #syncReplication(): void {
    this.#leadership.replication.sync(this.configuration, this.role === 'leader')
  }
}
