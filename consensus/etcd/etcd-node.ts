import { setTimeout as sleep } from 'node:timers/promises'
import { fixedDelayLoop, Loop } from '../../runtime/loop.ts'
import { beginEra, type Engine } from '../engines/era.ts'
import type { EtcdSettings } from '../engines/types.ts'
import { ConsensusError, noLeader } from '../errors.ts'
import { cordonedNodes } from '../members/cordon.ts'
import type { ConsensusNodeCollaborators, ConsensusNodeOptions } from '../node.ts'
import { REPLICA_DEFAULTS } from '../replica/replica-options.ts'
import type { StateMachine } from '../state/state-machine.ts'
import type { StoreIdentity } from '../storage/log-store.ts'
import { answerRpc, type RpcRequest, type RpcResponses } from '../transport/rpc.ts'
import { Attendance } from './attendance.ts'
import { Election } from './election.ts'
import { EtcdClient } from './etcd-client.ts'
import { EtcdReplica } from './etcd-replica.ts'
import { Generations } from './generations.ts'
import { Keyspace } from './keyspace.ts'
import { reportMetrics } from './metrics.ts'
import { findLog } from './opening.ts'

const TICK_MS = 100
const BEAT_MS = 500
const RECONNECT_MS = { first: 50, max: 1000 }
const SURVEY_MS = { well: 15_000, troubled: 2000 }
const HANDOVER_MS = 2000

type EtcdNodeOptions = ConsensusNodeOptions & { readonly etcd: EtcdSettings }

/** One node of a cluster whose log is in etcd. Its own store only says which cluster it belongs to. */
export class EtcdNode implements Engine {
  readonly client: EtcdClient
  identity: StoreIdentity | null = null
  readonly #options: EtcdNodeOptions
  readonly #with: ConsensusNodeCollaborators
  readonly #keys: Keyspace
  readonly #replica: EtcdReplica
  readonly #election: Election
  readonly #attendance: Attendance
  readonly #generations: Generations
  readonly #following = new Loop(
    { retryMs: () => this.#reconnectMs() },
    {
      step: () => this.#follow().then(() => this.#reconnectMs()),
      failed: (error) => this.#cannotFollow(error as Error),
    },
  )
  readonly #confirming = this.#chore(BEAT_MS, () => this.#confirm())
  readonly #electing = this.#chore(BEAT_MS, () => this.#elect())
  readonly #chores = [
    this.#confirming,
    this.#electing,
    this.#chore(TICK_MS, () => this.#tick()),
    this.#chore(BEAT_MS, () => (this.#isLeaving ? undefined : this.#generations.step())),
    this.#chore(SURVEY_MS.troubled, () => this.#survey()),
  ]
  #failures = 0
  #surveyedAt = 0
  #isLeaving = false

  constructor(options: EtcdNodeOptions, collaborators: ConsensusNodeCollaborators) {
    this.#options = options
    this.#with = collaborators
    this.#keys = new Keyspace(options.etcd)
    const replica = new EtcdReplica(options.nodeId, { ...collaborators, keys: this.#keys })
    this.#replica = replica
    this.#election = new Election(replica, collaborators)
    this.#attendance = new Attendance(replica, collaborators.clock)
    this.#generations = new Generations(options, {
      ...collaborators,
      replica,
      attendance: this.#attendance,
      keys: this.#keys,
    })
    const orders = {
      transfer: (to?: string) => this.#transfer(to),
      remove: (id: string) => this.#attendance.remove(id),
    }
    this.client = new EtcdClient({ ...collaborators, replica, group: { orders, members: this.#attendance } })
    replica.onStatus(() => this.#electing.wake())
    if (collaborators.metrics !== null) reportMetrics(collaborators.metrics, replica)
    collaborators.transport.onRequest((from, payload) =>
      answerRpc(
        payload,
        () => replica.leader,
        (request) => this.#handle(from, request),
      ),
    )
  }

  get state(): StateMachine {
    return this.#replica.state
  }

  async open(): Promise<void> {
    this.identity = (await this.#with.store.open()).identity
    this.#replica.clusterId = this.identity?.clusterId ?? null
  }

  /** Does not wait for etcd: the catalog and DNS work without it. */
  async start(): Promise<void> {
    if (this.#replica.ended !== null) return
    for (const loop of [this.#following, ...this.#chores]) loop.start()
  }

  async handOver(): Promise<void> {
    this.#isLeaving = true
    const term = this.#replica.ownTerm
    if (term === null) return
    const handed = this.#transfer()
      .catch(() => this.#resign(term))
      .catch((err: unknown) => this.#with.log.warn({ err }, 'the lead could not be given up'))
    await Promise.race([handed, sleep(HANDOVER_MS, null, { ref: false })])
  }

  async stop(): Promise<void> {
    const replica = this.#replica
    replica.ended = new ConsensusError('CST_STOPPED', 'the node is stopping', { retryable: true })
    const followed = this.#following.stop()
    for (const chore of this.#chores) void chore.stop()
    this.#keys.endpoints.close()
    replica.notice()
    await followed
    replica.copy.interrupt(replica.ended)
    await this.#with.store.close()
  }

  peerLost(peer: string): void {
    if (peer === this.#replica.leader) this.#electing.wake()
  }

  #chore(pauseMs: number, step: () => Promise<void> | void): Loop {
    return fixedDelayLoop(pauseMs, {
      step,
      failed: (err) => this.#with.log.debug({ err }, 'a step on etcd failed'),
    })
  }

  #reconnectMs(): number {
    return Math.min(RECONNECT_MS.first * this.#failures || BEAT_MS, RECONNECT_MS.max)
  }

  #cannotFollow({ message }: Error): void {
    if (this.#failures++ === 0 || message !== this.#replica.problem)
      this.#with.log.warn(`the log in etcd cannot be followed: ${message}`)
    this.#replica.problem = message
  }

  async #follow(): Promise<void> {
    const { reader } = this.#replica
    const { nodeId } = this.#options
    const found = this.identity ?? (await findLog(this.#keys, this.#options, this.#with.directory.peers()))
    if (found === null) {
      this.#replica.problem = null
      return
    }
    const { clusterId, era = 1 } = found
    const revision = await reader.catchUp({ clusterId, era })
    if (this.identity === null) {
      // It may be a voter of the next era that has lost its log, and must not found that era again.
      if (this.state.seal !== null) throw new Error('the cluster has moved to Raft; join one of its nodes')
      await beginEra(this.#with.store, { nodeId, clusterId, era }, null)
      this.identity = { nodeId, clusterId, era }
      this.#replica.clusterId = clusterId
      this.#with.log.info({ clusterId }, 'this node is now part of a cluster')
    }
    const watching = reader.watch(revision)
    this.#confirming.wake()
    await watching
  }

  async #confirm(): Promise<void> {
    const { reader, problem } = this.#replica
    if (!reader.isWatching) return
    await reader.sync().catch((error: Error) => {
      // Only the watch is left to end, so that following begins anew and says what is wrong.
      if (reader.isWatching) this.#keys.endpoints.drop(error)
      throw error
    })
    if (this.#failures > 0) this.#with.log.info({ after: problem }, 'following the log in etcd')
    this.#failures = 0
    this.#replica.problem = 'no answer in time'
    this.#replica.notice()
  }

  #tick(): void {
    this.#replica.timekeeper.tick(this.#with.clock.now(), this.#replica.reader.silentMs)
    this.#replica.notice()
  }

  async #survey(): Promise<void> {
    const { endpoints } = this.#keys
    const now = this.#with.clock.now()
    const isWell = endpoints.statuses.every(({ problem, isFull }) => problem === null && !isFull)
    if (!this.#replica.hasContact || (isWell && now - this.#surveyedAt < SURVEY_MS.well)) return
    this.#surveyedAt = now
    await endpoints.survey()
  }

  async #elect(): Promise<void> {
    if (this.#isLeaving || !this.#replica.hasContact) return
    await this.#election.step()
    if (!this.#replica.isLeader) return
    const limits = { ...REPLICA_DEFAULTS, ...this.#options, ...this.#options.limitsIn?.(this.state) }
    for (const { id, lastContactMs } of this.#attendance.report().servers)
      if (lastContactMs > limits.deadLearnerGraceMs) await this.#attendance.remove(id)
    if (cordonedNodes(this.state).includes(this.#replica.id)) await this.#transfer()
  }

  /** With no node to take over, the next one that starts may be of an older release. */
  async #resign(term: number): Promise<void> {
    try {
      await this.#generations.endBatches()
    } finally {
      await this.#replica.append({ kind: 'lead', term, node: '', run: '' })
    }
  }

  async #transfer(to?: string): Promise<string> {
    this.#replica.requireLead()
    return this.#election.handTo(to ?? this.#attendance.heir())
  }

  async #handle(from: string, request: RpcRequest): Promise<RpcResponses[RpcRequest['op']]> {
    const replica = this.#replica
    if (request.op === 'ping') return { readsBatches: true }
    // The caller may have read of the election before this node has.
    if (!replica.isLeader && replica.hasContact) await replica.confirmRead()
    switch (request.op) {
      case 'attend':
        replica.requireLead()
        this.#attendance.heard(from, request)
        return {}
      case 'succeed':
        if (this.#isLeaving) throw noLeader()
        return this.#election.claim(request.term).then(() => ({}))
      case 'propose':
        return replica.proposeLocal(request.record)
      case 'renew':
        return this.client.answerRenewal(request)
      case 'shorten':
        replica.shorten(request.session, request.receipt, request.leftMs)
        return {}
      case 'report':
        return { report: await this.client.reportHere() }
      case 'transfer':
        return { to: await this.#transfer(request.to ?? undefined) }
      case 'remove':
        return this.#attendance.remove(request.node).then(() => ({}))
      default:
        // After this answer to `proposeAll`, the caller sends its commands one by one.
        throw new ConsensusError('CST_PROPOSAL_DROPPED', `unknown request ${request.op}`)
    }
  }
}
