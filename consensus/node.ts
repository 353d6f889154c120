import type { Logger } from 'pino'
import type { Clock } from '../runtime/clock.ts'
import type { ConsensusClient } from './client.ts'
import { ConsensusError, isConsensusError, refused } from './errors.ts'
import { FEED_DEFAULTS, Feed, type FeedOptions } from './feed/feed.ts'
import { FOLLOW_WAIT_TICKS } from './feed/feed-follower.ts'
import { type FeedMembers, feedMembers } from './feed/feed-messages.ts'
import { replicaSource } from './feed/feed-source.ts'
import { LocalCopy } from './forwarding/local-copy.ts'
import { RaftClient } from './forwarding/raft-client.ts'
import { Formation, type PeerDirectory } from './members/formation.ts'
import type { FeedMetrics } from './metrics/feed-metrics.ts'
import type { ReplicaMetrics } from './metrics/metrics.ts'
import { EMPTY_CONFIGURATION } from './raft/configuration.ts'
import { Replica } from './replica/replica.ts'
import { REPLICA_DEFAULTS, type ReplicaOptions } from './replica/replica-options.ts'
import type { LogStore } from './storage/log-store.ts'
import { answerRpc, type RpcRequest, type RpcResponses } from './transport/rpc.ts'
import type { Transport } from './transport/transport.ts'

export interface ConsensusNodeOptions extends ReplicaOptions {
  /** Number of nodes that form the first cluster together: 1 = this node alone, 0 = never, it only joins. */
  readonly bootstrapExpect: number
  /** Limits for feeding clients, where they differ from the defaults. */
  readonly feed?: Partial<FeedOptions>
}

export interface ConsensusNodeCollaborators {
  readonly store: LogStore
  readonly transport: Transport
  readonly directory: PeerDirectory
  readonly log: Logger
  readonly clock: Clock
  readonly random: () => number
  readonly metrics: ReplicaMetrics | null
  readonly feedMetrics: FeedMetrics | null
  readonly onFatal: (error: Error) => void
  readonly mayLead?: () => boolean
}

const HANDOVER_MS = 2000

/**
 * One node of the cluster as far as decisions go, put together from four parts. The `Replica` is a member of the Raft
 * group: it stores the log and applies it. `Formation` finds a cluster for the node, or founds one with others. There
 * the node becomes a member, or a client if the Raft group has no place for it. A client gets its state from the `Feed`
 * of some member, and `LocalCopy` offers whichever state counts on this node, the replica's or the fed one. The rest of
 * the program sees only `client`, which reads that copy and sends everything else to the leader.
 *
 * The life cycle is `open` (read the storage), `start` (look for a cluster), `handOver` (if it leads) and `stop`.
 * Requests of other nodes arrive in `#handle`.
 */
export class ConsensusNode {
  readonly client: ConsensusClient
  readonly #raftClient: RaftClient
  readonly #replica: Replica
  readonly #copy: LocalCopy
  readonly #feed: Feed
  readonly #formation: Formation
  readonly #directory: PeerDirectory
  #isOpen = false

  constructor(options: ConsensusNodeOptions, collaborators: ConsensusNodeCollaborators) {
    const { transport, directory, log, clock } = collaborators
    this.#directory = directory
    this.#replica = new Replica(options, collaborators)
    const tickMs = options.tickMs ?? REPLICA_DEFAULTS.tickMs
    this.#feed = new Feed(
      { ...FEED_DEFAULTS, waitMs: FOLLOW_WAIT_TICKS * tickMs, ...options.feed },
      { source: replicaSource(this.#replica), clock, log, metrics: collaborators.feedMetrics },
    )
    this.#copy = new LocalCopy({ tickMs }, { ...collaborators, replica: this.#replica, feed: this.#feed })
    this.#raftClient = new RaftClient({
      replica: this.#copy,
      group: this.#replica,
      transport,
      clock,
      log,
      addVoter: (id) => this.#addVoter(id),
    })
    this.client = this.#raftClient
    this.#formation = new Formation(
      { ...options, tickMs },
      { ...collaborators, replica: this.#replica, copy: this.#copy },
    )
    transport.onMessage((from, payload) => this.#replica.receive(from, payload))
    transport.onRequest((from, payload) =>
      answerRpc(
        payload,
        () => this.#copy.leader,
        (request) => this.#handle(from, request),
      ),
    )
  }

  get state(): Replica['state'] {
    return this.#copy.state
  }

  get identity(): Replica['identity'] {
    return this.#replica.identity
  }

  get nodes(): Replica['nodes'] {
    return this.#replica.nodes
  }

  /** `Replica.leadIfAlone`. */
  leadIfAlone(): void {
    this.#replica.leadIfAlone()
  }

  /** Opens the store and locks it, so that a second process on the same data fails here. @throws ConsensusError */
  async open(): Promise<void> {
    await this.#replica.start()
    this.#isOpen = true
  }

  /**
   * Opens the store if it is not open yet, and looks for a cluster. The network must deliver messages already.
   * @throws ConsensusError
   */
  async start(): Promise<void> {
    await this.open()
    await this.#formation.start()
  }

  /** Hands leadership over if this node leads, and waits up to two seconds for another leader. */
  async handOver(): Promise<void> {
    try {
      this.#replica.orders.transfer()
    } catch (error) {
      if (isConsensusError(error)) return
      throw error
    }
    await new Promise<void>((resolve) => {
      const timer = setTimeout(finish, HANDOVER_MS)
      const stop = this.#replica.onStatus((status) => {
        if (status.role !== 'leader' && status.leader !== null) finish()
      })
      function finish() {
        clearTimeout(timer)
        stop()
        resolve()
      }
    })
  }

  async stop(): Promise<void> {
    try {
      await this.#formation.stop()
      this.#feed.stop()
      await this.#copy.stop()
    } finally {
      await this.#replica.stop()
      this.#copy.noticeEnd()
    }
  }

  /** The connection to a peer broke, or the failure detector gave it up. */
  peerLost(peer: string): void {
    this.#replica.peerLost(peer)
    this.#copy.peerLost(peer)
  }

  #members(): FeedMembers {
    return feedMembers(this.#replica.protocol?.configuration ?? EMPTY_CONFIGURATION)
  }

  async #handle(from: string, request: RpcRequest): Promise<RpcResponses[RpcRequest['op']]> {
    // Before it has read its storage, a node does not know its cluster or attempt, and must not answer "none".
    if (!this.#isOpen) {
      throw new ConsensusError('CST_NOT_INITIALISED', 'the node is starting', { retryable: true })
    }
    const { ended } = this.#replica
    if (ended !== null) throw ended
    switch (request.op) {
      case 'propose':
        return this.#afterCommitNews(from, this.#replica.proposeLocal(request.record))
      case 'proposeAll':
        return this.#afterCommitNews(from, this.#proposeAll(request))
      case 'readIndex':
        return {
          index: await this.#afterCommitNews(from, this.#replica.confirmRead(request.mayUseLease === true)),
        }
      case 'renew':
        return this.#renew(from, request)
      case 'shorten':
        this.#replica.shorten(request.session, request.receipt, request.leftMs)
        return {}
      case 'report':
        return { report: await this.#raftClient.reportHere() }
      case 'transfer':
        return { to: this.#replica.orders.transfer(request.to ?? undefined) }
      case 'remove':
        await this.#replica.orders.remove(request.node)
        return {}
      case 'add':
        return { role: await this.#addVoter(request.node) }
      case 'ping':
        return {}
      case 'superseded':
        this.#replica.retire(request.clusterId)
        return {}
      case 'join':
        return (request.fed === true && this.#staysClient(from)) || this.#admit(from, request.empty)
      case 'follow':
        return this.#feed.answerBriefly(from, request)
      case 'snapshotProgress':
        return this.#replica.snapshotProgress(from, request)
      case 'snapshot':
        await this.#replica.receiveSnapshot(from, request)
        return {}
      case 'pledge':
        return this.#formation.handlePledge(from, request.pledge)
      case 'release':
        return this.#formation.handleRelease(from, request.attempt)
      case 'found':
        return this.#formation.handleFound(from, request.clusterId)
      case 'attempt':
        return this.#formation.handleAttempt(from, request.attempt)
      default:
        throw new ConsensusError('CST_PROPOSAL_DROPPED', `unknown request ${(request as { op: string }).op}`)
    }
  }

  #proposeAll(request: Extract<RpcRequest, { op: 'proposeAll' }>): Promise<RpcResponses['proposeAll']> {
    const { origin, acknowledged, sequences, commands, rulesIndexes } = request
    const failed = (error: unknown): RpcResponses['proposeAll'][number] => {
      if (!isConsensusError(error)) throw error
      return { code: error.code, message: error.message }
    }
    return Promise.all(
      commands.map((command, at) => {
        const sequence = sequences[at] ?? Number.NaN
        const rulesIndex = rulesIndexes?.[at] ?? undefined
        return this.#replica
          .proposeLocal({ origin, sequence, acknowledged, command, rulesIndex })
          .catch(failed)
      }),
    )
  }

  async #renew(from: string, request: Extract<RpcRequest, { op: 'renew' }>): Promise<RpcResponses['renew']> {
    const answer = await this.#raftClient.answerRenewal(request)
    const mayStand = answer === null && request.standing === true && this.#replica.isLeader
    return mayStand && this.#replica.renewStanding(from, request.session) ? 'standing' : answer
  }

  /** The answer to a client for which there is still no place. All clients keep asking, and nothing depends on it, so no quorum is asked. */
  #staysClient(from: string): RpcResponses['join'] | null {
    const { identity, isLeader, members } = this.#replica
    if (!isLeader || identity === null || members.has(from) || members.hasPlace(from)) return null
    return { clusterId: identity.clusterId, client: { voters: [], learners: [] } }
  }

  /** Lets the commit index reach a peer before the answer does, so that its copy shows what the answer speaks of. */
  async #afterCommitNews<T>(peer: string, answer: Promise<T>): Promise<T> {
    this.#replica.noteServing(peer)
    const value = await answer
    this.#replica.tellCommit(peer)
    return value
  }

  /**
   * Makes a node a voter if this one leads. Refuses a node that the leader does not know to be alive, even if an
   * operator asks.
   */
  async #addVoter(id: string): Promise<'voter' | 'learner'> {
    if (!this.#replica.isLeader) throw new ConsensusError('CST_NOT_LEADER', 'this node does not lead')
    const peer = this.#directory.peers().find((peer) => peer.id === id)
    if (id !== this.#replica.id && !this.#replica.members.has(id)) {
      if (peer === undefined) throw refused(`${id} is not known to the leader`)
      if (!peer.alive) throw refused(`${id} is not alive`)
      const ours = this.#replica.identity?.clusterId
      if (peer.clusterId !== null && peer.clusterId !== ours)
        throw refused(`${id} belongs to another cluster`)
    }
    return this.#replica.orders.addVoter(id)
  }

  /**
   * Answers a node that asks to join. The leader adds it as a learner if there is a place, and promotes it once it has
   * caught up, if more voters are needed. Without a place the node becomes a client, which any member feeds. A member
   * that lost its storage is refused: as a voter it could vote twice, as a learner it lacks entries that it has
   * acknowledged.
   */
  async #admit(from: string, empty: boolean): Promise<RpcResponses['join']> {
    // A deposed leader does not know which nodes have been added since, and must not treat one of them as new.
    await this.#replica.waitApplied(await this.#replica.confirmRead(false)).promise
    const { identity } = this.#replica
    if (!this.#replica.isLeader || identity === null) {
      throw new ConsensusError('CST_NOT_LEADER', 'this node does not lead')
    }
    if (empty && this.#replica.members.mustRemember(from)) {
      throw new ConsensusError(
        'CST_LOG_DAMAGED',
        `${from} is a member of this cluster but comes without its log: move its whole data directory away, ` +
          'identity.key included, and start it again as a new node; or take its old self out of the cluster with ' +
          '"constellation raft remove"',
      )
    }
    if (!this.#replica.members.has(from)) {
      // A node that gossip does not admit, because its name is taken, gets no place here either.
      if (!this.#directory.peers().some(({ id, alive }) => id === from && alive)) {
        throw new ConsensusError('CST_PROPOSAL_DROPPED', `${from} is not a living member`, {
          retryable: true,
        })
      }
      if (!this.#replica.members.hasPlace(from))
        return { clusterId: identity.clusterId, client: this.#members() }
      this.#replica.orders.change({ steps: [{ kind: 'addLearner', node: from }] })
    }
    return { clusterId: identity.clusterId, client: null }
  }
}
