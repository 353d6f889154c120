import { randomUUID } from 'node:crypto'
import { EventEmitter } from 'node:events'
import type { Logger } from 'pino'
import type { Clock } from '../../runtime/clock.ts'
import type { ConsensusStatus } from '../client.ts'
import { ConsensusError, noLeader } from '../errors.ts'
import { cordonedNodes, drainingNodes } from '../members/cordon.ts'
import type { ReplicaMetrics } from '../metrics/metrics.ts'
import { LogClock } from '../replica/log-clock.ts'
import { StatusListeners } from '../replica/status.ts'
import { Watchers } from '../replica/watchers.ts'
import { isProposal } from '../state/command-check.ts'
import type { StateMachine } from '../state/state-machine.ts'
import type { CommandResult, LogRecord, Session } from '../state/types.ts'
import type { Transport } from '../transport/transport.ts'
import type { Keyspace } from './keyspace.ts'
import type { EtcdEntry } from './layout.ts'
import { LogAppender, NO_SPACE } from './log-appender.ts'
import { LogCopy } from './log-copy.ts'
import { LogReader } from './log-reader.ts'
import { Timekeeper } from './timekeeper.ts'

/** A node that could not confirm its copy for this long knows no leader. */
const CONTACT_MS = 3000
/** Not every user sees the alarms of etcd. So it also counts as full for this long after it refused a write, or until it takes one. */
const FULL_MS = 15_000
const NOT_REPLICATED = {
  matchIndex: null,
  lag: null,
  state: null,
  lastHeardMs: null,
  flaps: null,
  flapping: null,
}

interface EtcdReplicaCollaborators {
  readonly keys: Keyspace
  readonly transport: Transport
  readonly clock: Clock
  readonly log: Logger
  readonly metrics: ReplicaMetrics | null
}

/** This node's view of the log in etcd: the state, who leads, and the way to append. */
export class EtcdReplica {
  readonly id: string
  /** Names this start of the node. It never goes on with a term of an earlier start, whose entries may still arrive. */
  readonly run = randomUUID()
  readonly leaseReads = false
  readonly watchers: Watchers
  readonly copy: LogCopy
  readonly reader: LogReader
  readonly timekeeper: Timekeeper
  /** Tells the entries about the group that were not void. */
  readonly events = new EventEmitter<{ entry: [EtcdEntry] }>()
  clusterId: string | null = null
  ended: ConsensusError | null = null
  /** The last failure of etcd. */
  problem: string | null = 'it has not answered yet'
  /** The term whose leader does not answer this node. */
  silentTerm = -1
  readonly #with: EtcdReplicaCollaborators
  readonly #appender: LogAppender
  readonly #listeners: StatusListeners
  readonly #logClock: LogClock
  #fullUntil = Number.NEGATIVE_INFINITY
  #told = ''

  constructor(id: string, collaborators: EtcdReplicaCollaborators) {
    const { keys, clock, log } = collaborators
    const listenerFailed = (err: unknown) => log.error({ err }, 'a listener of the replicated state failed')
    this.id = id
    this.#with = collaborators
    this.#listeners = new StatusListeners(listenerFailed)
    this.#logClock = new LogClock(clock)
    this.watchers = new Watchers(listenerFailed)
    this.timekeeper = new Timekeeper(this, collaborators)
    this.copy = new LogCopy({
      watchers: this.watchers,
      onEntry: (key, entry, result) => this.#applied(key, entry, result),
      onReplaced: () => this.timekeeper.restart(),
    })
    this.reader = new LogReader(keys, this.copy, clock)
    const onNoSpace = () => {
      this.#fullUntil = clock.now() + FULL_MS
    }
    this.#appender = new LogAppender({ keys, copy: this.copy, reader: this.reader, onNoSpace })
  }

  get state(): StateMachine {
    return this.copy.state
  }

  get hasContact(): boolean {
    return this.ended === null && this.reader.silentMs < CONTACT_MS
  }

  /** The term that the log gives to this node; null if it gives it none. */
  get ownTerm(): number | null {
    return this.ended === null && this.copy.group.run === this.run ? this.copy.group.term : null
  }

  get isLeader(): boolean {
    return this.ownTerm !== null && this.hasContact
  }

  /** Id of the leader if this node can use it, or ''. */
  get leader(): string {
    const { leader, term } = this.copy.group
    if (leader === this.id) return this.isLeader ? leader : ''
    return this.hasContact && term !== this.silentTerm ? leader : ''
  }

  get lastContactMs(): number {
    return this.isLeader ? 0 : this.reader.silentMs
  }

  get diskFull(): ConsensusError | null {
    const isFull =
      this.#with.clock.now() < this.#fullUntil ||
      this.#with.keys.endpoints.statuses.some(({ isFull }) => isFull)
    return isFull ? new ConsensusError('CST_DISK_FULL', NO_SPACE, { retryable: true }) : null
  }

  waitApplied(index: number): ReturnType<LogCopy['waitApplied']> {
    return this.copy.waitApplied(index)
  }

  /** `LogAppender.append`. @throws ConsensusError */
  async append(entry: EtcdEntry): Promise<CommandResult> {
    if (!this.hasContact) throw this.ended ?? noLeader()
    if (entry.kind === 'command' && !isProposal(entry.record))
      throw new ConsensusError('CST_PROPOSAL_DROPPED', 'the proposal is malformed')
    return this.#appender.append(entry)
  }

  /** Appends a command as the leader: it carries the time, and is void once another term has begun. @throws ConsensusError */
  async proposeLocal(record: Omit<LogRecord, 'at'>): Promise<CommandResult> {
    const term = this.requireLead()
    return this.append({
      kind: 'command',
      term,
      record: { ...record, at: this.#logClock.stamp(term, this.state) },
    })
  }

  /** Brings the copy up to date, and answers its index. @throws ConsensusError */
  async confirmRead(): Promise<number> {
    if (this.clusterId === null) throw noLeader()
    await this.reader.sync().catch(() => Promise.reject(this.ended ?? noLeader()))
    return this.state.appliedIndex
  }

  /** It promises time only after `confirmRead`: the next leader then begins to count later than the caller. @throws ConsensusError */
  renew(id: string, receipt?: string, forMs?: number): Session | null {
    this.requireLead()
    return this.timekeeper.renew(id, receipt, forMs)
  }

  /** `SessionExpiry.shorten`. */
  shorten(id: string, receipt: string, leftMs: number): void {
    this.timekeeper.shorten(id, receipt, leftMs)
  }

  /** Does nothing: a silent leader is replaced through etcd, without votes. */
  hurryElection(): void {}

  /** Answers the term. @throws ConsensusError `CST_NOT_LEADER` */
  requireLead(): number {
    if (!this.isLeader) throw new ConsensusError('CST_NOT_LEADER', 'this node does not lead')
    return this.copy.group.term
  }

  onStatus(listener: (status: ConsensusStatus) => void): () => void {
    return this.#listeners.add(listener)
  }

  status(): ConsensusStatus {
    const { group, tail, state } = this.copy
    const { leader } = this
    const cordoned = cordonedNodes(state)
    return {
      id: this.id,
      clusterId: this.clusterId,
      role: this.isLeader ? 'leader' : this.clusterId === null ? 'none' : 'follower',
      term: group.term,
      leader: leader || null,
      commitIndex: state.appliedIndex,
      appliedIndex: state.appliedIndex,
      lastLogIndex: state.appliedIndex,
      firstLogIndex: tail.after + 1,
      snapshotIndex: tail.after,
      logEntries: tail.entries,
      logBytes: tail.bytes,
      lastContactMs: this.lastContactMs,
      peers: group.members.map((id) => ({
        ...NOT_REPLICATED,
        id,
        voter: id === leader || !cordoned.includes(id),
        leader: id === leader,
        cordoned: cordoned.includes(id),
        connected: id === this.id || this.#with.transport.isConnected(id),
      })),
      joint: null,
      cordoned,
      draining: drainingNodes(state),
      supersededBy: null,
      failure: null,
      diskFull: this.diskFull?.message ?? null,
      etcd: { problem: this.hasContact ? null : this.problem, endpoints: this.#with.keys.endpoints.statuses },
    }
  }

  /** Tells the listeners if anything but an index has changed. */
  notice(): void {
    const { term, members } = this.copy.group
    const seen = [
      this.clusterId,
      this.leader,
      term,
      members,
      this.hasContact,
      this.diskFull,
      this.ended,
    ].join()
    if (seen === this.#told) return
    this.#told = seen
    this.#listeners.tell(this.status())
  }

  #applied(key: string, entry: EtcdEntry, result: CommandResult | null): void {
    this.#appender.applied(key, result)
    this.#fullUntil = Number.NEGATIVE_INFINITY
    this.#with.metrics?.applied(1, this.state.appliedIndex)
    if (result === null) return
    if (entry.kind === 'command') {
      // A repeated `session.create` must not revive a session whose end is under way.
      if (result.ok && result.index === this.state.appliedIndex) this.timekeeper.applied(entry.record.command)
      return
    }
    if (entry.kind === 'lead') this.timekeeper.restart()
    this.events.emit('entry', entry)
    this.notice()
  }
}
