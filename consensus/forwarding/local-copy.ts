import type { Logger } from 'pino'
import type { Clock } from '../../runtime/clock.ts'
import type { ConsensusStatus, RaftPeer } from '../client.ts'
import { noLeader } from '../errors.ts'
import type { Feed } from '../feed/feed.ts'
import { FeedFollower } from '../feed/feed-follower.ts'
import { type FeedMembers, feedMembers } from '../feed/feed-messages.ts'
import { cordonedNodes, drainingNodes } from '../members/cordon.ts'
import type { FeedMetrics } from '../metrics/feed-metrics.ts'
import type { ReplicaMetrics } from '../metrics/metrics.ts'
import type { Replica } from '../replica/replica.ts'
import { StatusListeners } from '../replica/status.ts'
import type { Transport } from '../transport/transport.ts'

/** What `RaftClient` needs from this node, whether it is a member or a client of the cluster. */
export type LocalReplica = Pick<
  Replica,
  | 'id'
  | 'state'
  | 'watchers'
  | 'leader'
  | 'ended'
  | 'diskFull'
  | 'leaseReads'
  | 'isLeader'
  | 'lastContactMs'
  | 'status'
  | 'onStatus'
  | 'waitApplied'
  | 'proposeLocal'
  | 'confirmRead'
  | 'renew'
  | 'shorten'
  | 'hurryElection'
>

interface LocalCopyCollaborators {
  readonly replica: Replica
  readonly feed: Feed
  readonly transport: Transport
  readonly clock: Clock
  readonly random: () => number
  readonly log: Logger
  readonly metrics: ReplicaMetrics | null
  readonly feedMetrics: FeedMetrics | null
}

/**
 * This node's copy of the state. On a member it is the replica's. On a client, for which the Raft group has no place,
 * it is the copy that a member feeds. A member with a full disk is fed too, because its replica applies only what is on
 * disk. A node switches between the two only when the new copy is at least as far as the old one, so a reader never sees
 * the state go back.
 */
export class LocalCopy implements LocalReplica {
  readonly #tickMs: number
  readonly #with: LocalCopyCollaborators
  readonly #replica: Replica
  readonly #listeners: StatusListeners
  #follower: FeedFollower | null = null
  /** True while reads use the follower's copy. */
  #isFed = false
  #isClient = false
  /** Ends the waits for the replica, which may never get further once this node is fed. */
  readonly #interrupts = new Set<(error: Error) => void>()
  #seen = ''
  #stopped = false
  /** Resolves when all former followers have stopped. */
  #ending: Promise<void> = Promise.resolve()

  constructor(options: { readonly tickMs: number }, collaborators: LocalCopyCollaborators) {
    this.#tickMs = options.tickMs
    this.#with = collaborators
    this.#replica = collaborators.replica
    this.#listeners = new StatusListeners((error) =>
      collaborators.log.error({ err: error }, 'a listener of the replicated state failed'),
    )
    this.#replica.onStatus(() => this.#noticeStatus())
  }

  /** The follower whose copy is being read; null on a member. */
  get #fed(): FeedFollower | null {
    return this.#isFed ? this.#follower : null
  }

  /**
   * The leader has said that this node is a client, and who the members are. Starts the feed, or only updates the
   * members if it already runs. The replica keeps what it has stored, if the node was a member before.
   */
  follow(members: FeedMembers, leader: string): void {
    if (!this.#isClient)
      this.#with.log.info(
        { members: members.voters.length + members.learners.length },
        'this node is a client',
      )
    this.#isClient = true
    this.#startFeed(members, leader)
  }

  #startFeed(members: FeedMembers, leader: string): void {
    const clusterId = this.#replica.identity?.clusterId
    if (clusterId === undefined || this.#stopped) return
    if (this.#follower !== null) {
      this.#follower.setMembers(members, leader)
      return
    }
    const { transport, clock, random, log, feedMetrics } = this.#with
    const follower = new FeedFollower(
      { nodeId: this.id, clusterId, tickMs: this.#tickMs },
      {
        transport,
        clock,
        random,
        log,
        watchers: this.#replica.watchers,
        metrics: feedMetrics,
        onChange: () => this.#noticeStatus(),
        onApplied: (count, index, commitIndex) => this.#with.metrics?.appliedFed(count, index, commitIndex),
      },
    )
    this.#follower = follower
    follower.start(members, leader)
  }

  /** True if this node knows a leader, and is either a member that reads its own copy or a client that is fed. */
  get isSettled(): boolean {
    if (this.leader === '' || this.#replica.diskFull !== null) return false
    return this.#replica.isMember ? this.#follower === null : this.#isFed
  }

  /** True from `follow` until the replica takes over again. */
  get isClient(): boolean {
    return this.#isClient
  }

  /** Switches to the other copy if that one counts now and is at least as far. Call regularly. */
  settle(): void {
    const { diskFull, leader, protocol } = this.#replica
    if (this.#follower === null && diskFull !== null && protocol !== null && ![this.id, ''].includes(leader))
      this.#startFeed(feedMembers(protocol.configuration), leader)
    const follower = this.#follower
    if (follower === null) return
    const { index } = follower.copy.position
    const { appliedIndex } = this.#replica.state
    if (!this.#isFed && index > 0 && index >= appliedIndex) {
      this.#isFed = true
      for (const interrupt of this.#interrupts) interrupt(noLeader())
      this.#replica.watchers.notifyAll()
      this.#noticeStatus()
    }
    const isBack = this.#replica.isMember && leader !== '' && diskFull === null
    if (!isBack || appliedIndex < index) return
    this.#isFed = false
    this.#isClient = false
    this.#follower = null
    this.#ending = Promise.all([this.#ending, follower.stop()]).then(() => {})
    this.#with.log.info('this node is a member again and fed no more')
    this.#replica.watchers.notifyAll()
    this.#noticeStatus()
  }

  /** Ends the feed. */
  async stop(): Promise<void> {
    this.#stopped = true
    await this.#follower?.stop()
    await this.#ending
  }

  /** Call it once the replica has stopped. A node without a leader has no other news to wake the calls that wait for one. */
  noticeEnd(): void {
    this.#noticeStatus()
  }

  /** The connection to a peer broke, or the failure detector gave it up. */
  peerLost(peer: string): void {
    this.#follower?.peerLost(peer)
  }

  /** `Replica.hurryElection`. */
  hurryElection(): void {
    this.#replica.hurryElection()
  }

  // ---- what is read -------------------------------------------------------------------------------------------

  get id(): string {
    return this.#replica.id
  }

  get watchers(): Replica['watchers'] {
    return this.#replica.watchers
  }

  get state(): Replica['state'] {
    return this.#fed?.copy.state ?? this.#replica.state
  }

  get leader(): string {
    const fed = this.#fed
    if (fed === null || (!this.#isClient && this.#replica.leader !== '')) return this.#replica.leader
    return this.ended === null ? fed.leader : ''
  }

  get ended(): Replica['ended'] {
    return this.#replica.ended
  }

  get diskFull(): Replica['diskFull'] {
    return this.#replica.diskFull
  }

  get leaseReads(): boolean {
    return this.#replica.leaseReads
  }

  get isLeader(): boolean {
    return this.#replica.isLeader
  }

  get lastContactMs(): number {
    return this.#fed?.lastContactMs ?? this.#replica.lastContactMs
  }

  waitApplied(index: number): ReturnType<Replica['waitApplied']> {
    const fed = this.#fed
    if (fed !== null && this.ended === null) return fed.waitApplied(index)
    const wait = this.#replica.waitApplied(index)
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const cancel = (): void => {
      this.#interrupts.delete(reject)
      wait.cancel()
    }
    this.#interrupts.add(reject)
    wait.promise.then(resolve, reject)
    return { promise: promise.finally(cancel), cancel }
  }

  onStatus(listener: (status: ConsensusStatus) => void): () => void {
    return this.#listeners.add(listener)
  }

  status(): ConsensusStatus {
    const status = this.#replica.status()
    const fed = this.#fed
    if (fed === null) return this.#withFollowers(status)
    const { voters, learners } = fed.members
    const { leader } = this
    const { transport } = this.#with
    const cordoned = cordonedNodes(this.state)
    const { index } = fed.copy.position
    const ofFeed = {
      leader: leader === '' ? null : leader,
      commitIndex: fed.commitIndex,
      appliedIndex: index,
      lastContactMs: fed.lastContactMs,
      cordoned,
      draining: drainingNodes(this.state),
    }
    if (!this.#isClient) return { ...status, ...ofFeed }
    const peers = [...voters, ...learners].sort().map(
      (id): RaftPeer => ({
        id,
        voter: voters.includes(id),
        leader: id === leader,
        cordoned: cordoned.includes(id),
        connected: transport.isConnected(id),
        matchIndex: null,
        lag: null,
        state: null,
        lastHeardMs: null,
        flaps: null,
        flapping: null,
      }),
    )
    return {
      ...status,
      ...ofFeed,
      role: 'client',
      term: fed.term,
      peers,
      feed: { feeder: fed.feeder, lag: fed.commitIndex - index, restarts: fed.restarts },
    }
  }

  #withFollowers(status: ConsensusStatus): ConsensusStatus {
    const followers = this.#with.feed
      .followers()
      .map(({ id, index }) => ({ id, lag: Math.max(0, status.commitIndex - index) }))
    return followers.length === 0 ? status : { ...status, followers }
  }

  /** Tells listeners if anything but an index has changed. */
  #noticeStatus(): void {
    this.#adoptFeed()
    const status = this.status()
    const { role, term, leader, peers, failure, diskFull, clusterId, feed } = status
    const roles = peers.map((peer) => [peer.id, peer.voter, peer.leader])
    const seen = JSON.stringify([
      role,
      term,
      leader,
      roles,
      failure,
      diskFull,
      clusterId,
      feed?.feeder,
      this.ended?.code,
    ])
    if (seen === this.#seen) return
    this.#seen = seen
    if (this.#isFed) this.#with.metrics?.statusChanged(status)
    this.#listeners.tell(status)
  }

  /** Switches to the fed copy as soon as its first state has arrived, without waiting for the next regular `settle`. */
  #adoptFeed(): void {
    if (!this.#isFed && this.#follower !== null) this.settle()
  }

  // ---- what only a leader does --------------------------------------------------------------------------------

  proposeLocal: Replica['proposeLocal'] = (record) => this.#replica.proposeLocal(record)

  confirmRead: Replica['confirmRead'] = (mayUseLease) => this.#replica.confirmRead(mayUseLease)

  renew: Replica['renew'] = (id, receipt, forMs) => this.#replica.renew(id, receipt, forMs)

  shorten: Replica['shorten'] = (id, receipt, leftMs) => this.#replica.shorten(id, receipt, leftMs)
}
