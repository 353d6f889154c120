import { randomBytes } from 'node:crypto'
import type { Logger } from 'pino'
import type { Clock } from '../../runtime/clock.ts'
import type {
  CallOptions,
  Command,
  CommandResult,
  ConsensusClient,
  ConsensusStatus,
  Consistency,
  LeaderReport,
  ReadResult,
  RenewOptions,
  Session,
  WatchSelector,
} from '../client.ts'
import { ConsensusError, isConsensusError, LogSealed, noLeader, outcomeUnknown } from '../errors.ts'
import {
  type AutopilotConfig,
  type AutopilotEntry,
  autopilotCommand,
  readAutopilot,
} from '../members/autopilot.ts'
import { cordonCommand, uncordonCommand } from '../members/cordon.ts'
import type { Proposal } from '../state/codec.ts'
import { SEALED } from '../state/types.ts'
import { mayHaveHappened, type RpcRequest, type RpcResponses } from '../transport/rpc.ts'
import type { Transport } from '../transport/transport.ts'
import { type Deadline, Deadlines } from './deadline.ts'
import { ForwardedWrites } from './forwarded-writes.ts'
import { LeaderCalls } from './leader-calls.ts'
import type { LocalReplica } from './local-copy.ts'
import { Renewals } from './renewals.ts'
import { SharedRounds } from './shared-rounds.ts'

const OUTSTANDING_MAX = 10_000
const ORIGIN_BYTES = 16

export interface RaftClientCollaborators {
  /** What this node does about the members while it leads. */
  readonly group: {
    readonly orders: { transfer(to?: string): string | Promise<string>; remove(id: string): Promise<void> }
    readonly members: { report(): LeaderReport }
  }
  readonly replica: LocalReplica
  readonly transport: Transport
  readonly clock: Clock
  readonly log: Logger
  /** Makes a node a voter if this one leads. */
  readonly addVoter: (id: string) => Promise<'voter' | 'learner'>
}

/**
 * The client of our own Raft: finds the leader, forwards to it, and retries what may be retried. A proposal keeps its
 * sequence number in all attempts, so it is applied once however often it was sent.
 */
export class RaftClient implements ConsensusClient {
  readonly #replica: LocalReplica
  readonly #deadlines: Deadlines
  readonly #forwarded: ForwardedWrites
  readonly #leader: LeaderCalls
  readonly #renewals: Renewals
  readonly #addVoter: RaftClientCollaborators['addVoter']
  readonly #group: RaftClientCollaborators['group']
  /** It is in every log entry, so it is short. */
  readonly #origin = randomBytes(ORIGIN_BYTES).toString('base64url')
  #sequence = 0
  /** Sequences without a result yet. None is below `#oldest`. */
  readonly #outstanding = new Set<number>()
  #oldest = 1
  readonly #confirmed = new SharedRounds(() => this.#readIndexRound(false))
  readonly #leased = new SharedRounds(() => this.#readIndexRound(true))

  constructor(collaborators: RaftClientCollaborators) {
    this.#replica = collaborators.replica
    this.#deadlines = new Deadlines(collaborators.clock)
    this.#leader = new LeaderCalls(collaborators)
    this.#forwarded = new ForwardedWrites(this.#leader, this.#deadlines)
    this.#renewals = new Renewals({
      ...collaborators,
      leader: this.#leader,
      deadlines: this.#deadlines,
      applied: (index, deadline) => this.#applied(index, deadline),
    })
    this.#group = collaborators.group
    this.#addVoter = collaborators.addVoter
  }

  status(): ConsensusStatus {
    return this.#replica.status()
  }

  onStatus(listener: (status: ConsensusStatus) => void): () => void {
    return this.#replica.onStatus(listener)
  }

  watch(selector: WatchSelector, listener: () => void): () => void {
    return this.#replica.watchers.watch(selector, listener)
  }

  async propose(command: Command, options?: CallOptions): Promise<CommandResult> {
    if (this.#outstanding.size >= OUTSTANDING_MAX) {
      throw new ConsensusError('CST_PROPOSAL_DROPPED', 'too many writes are under way on this node', {
        retryable: true,
      })
    }
    const deadline = this.#deadlines.begin(options)
    const sequence = ++this.#sequence
    this.#outstanding.add(sequence)
    let uncertain = false
    let guard = options?.guard
    try {
      for (;;) {
        const leader =
          this.#leader.known(deadline) ??
          (await this.#leader.find(deadline, uncertain, this.#replica.diskFull))
        while (!this.#outstanding.has(this.#oldest)) this.#oldest++
        const record = {
          origin: this.#origin,
          sequence,
          acknowledged: this.#oldest,
          command,
          rulesIndex: guard?.index,
        }
        try {
          const result = await this.#proposeAt(leader, record, deadline)
          if (result.error === SEALED) throw new LogSealed()
          options?.onApplied?.(command, result)
          return result
        } catch (error) {
          if (error instanceof LogSealed) throw error
          if (guard !== undefined && isConsensusError(error, 'CST_STALE_RULES')) {
            await guard.recheck(deadline.rest).catch((refusal: unknown) => {
              throw uncertain ? outcomeUnknown(refusal) : refusal
            })
            // These rules were read after the write was sent, so no further change can hold it up.
            guard = undefined
            continue
          }
          if (isConsensusError(error, 'CST_DISK_FULL')) throw uncertain ? outcomeUnknown(error) : error
          if (isConsensusError(error, 'CST_PROPOSAL_DROPPED') && !uncertain) throw error
          uncertain ||= mayHaveHappened(error)
          await this.#leader.pause(deadline, error)
        }
      }
    } finally {
      this.#outstanding.delete(sequence)
    }
  }

  #proposeAt(leader: string, record: Proposal, deadline: Deadline): Promise<CommandResult> {
    if (leader === this.#replica.id) return deadline.race(this.#replica.proposeLocal(record), outcomeUnknown)
    return this.#forwarded.send(leader, record, deadline)
  }

  async read(consistency: Consistency, options?: CallOptions): Promise<ReadResult> {
    if (consistency === 'stale') {
      const known = this.#replica.leader !== ''
      return { view: this.#replica.state, knownLeader: known, lastContactMs: this.#replica.lastContactMs }
    }
    const mayUseLease = consistency === 'default' && this.#replica.leaseReads
    const deadline = this.#deadlines.begin(options)
    for (;;) {
      await this.#leader.find(deadline, false)
      try {
        const index = await deadline.race(this.#readIndex(mayUseLease), noLeader)
        if (this.#replica.state.appliedIndex < index) await this.#applied(index, deadline)
        if (this.#replica.state.seal !== null) throw new LogSealed()
        return { view: this.#replica.state, knownLeader: true, lastContactMs: 0 }
      } catch (error) {
        if (error instanceof LogSealed) throw error
        await this.#leader.pause(deadline, error)
      }
    }
  }

  async #applied(index: number, deadline: Deadline): Promise<void> {
    const { promise, cancel } = this.#replica.waitApplied(index)
    await deadline.race(promise, noLeader).finally(cancel)
  }

  /** An index that covers every write acknowledged before this call. */
  #readIndex(mayUseLease: boolean): Promise<number> {
    return (mayUseLease ? this.#leased : this.#confirmed).join()
  }

  async #readIndexRound(mayUseLease: boolean): Promise<number> {
    if (this.#replica.isLeader) return this.#replica.confirmRead(mayUseLease)
    const deadline = this.#deadlines.begin()
    const { index } = await this.#leader.call(
      this.#replica.leader,
      { op: 'readIndex', mayUseLease },
      deadline,
    )
    return index
  }

  renewSession(id: string, options?: RenewOptions): Promise<Session | null> {
    return this.#renewals.renew(id, options)
  }

  /** `Renewals.answer`. @throws ConsensusError */
  answerRenewal(request: Extract<RpcRequest, { op: 'renew' }>): Promise<RpcResponses['renew']> {
    return this.#renewals.answer(request)
  }

  async report(options?: CallOptions): Promise<LeaderReport> {
    const deadline = this.#deadlines.begin(options)
    for (;;) {
      const leader = await this.#leader.find(deadline, false)
      try {
        if (leader === this.#replica.id) return await deadline.race(this.reportHere(), noLeader)
        return (await this.#leader.call(leader, { op: 'report' }, deadline)).report
      } catch (error) {
        await this.#leader.pause(deadline, error)
      }
    }
  }

  /** The report of this node, the leader, after a quorum has confirmed that it still leads. */
  async reportHere(): Promise<LeaderReport> {
    await this.#replica.confirmRead(false)
    return this.#group.members.report()
  }

  async transferLeadership(to?: string, options?: CallOptions): Promise<string> {
    const deadline = this.#deadlines.begin(options)
    const { to: heir } = await this.#leader.order({ op: 'transfer', to: to ?? null }, deadline, async () => ({
      to: await this.#group.orders.transfer(to),
    }))
    await this.#leader.awaitLeadershipOf(heir, deadline)
    return heir
  }

  async removePeer(id: string, options?: CallOptions): Promise<void> {
    const deadline = this.#deadlines.begin(options)
    await this.#leader.order({ op: 'remove', node: id }, deadline, async () => {
      await this.#group.orders.remove(id)
      return {}
    })
  }

  async addVoter(id: string, options?: CallOptions): Promise<'voter' | 'learner'> {
    const deadline = this.#deadlines.begin(options)
    const { role } = await this.#leader.order({ op: 'add', node: id }, deadline, async () => ({
      role: await this.#addVoter(id),
    }))
    return role
  }

  async autopilot(consistency: Consistency, options?: CallOptions): Promise<AutopilotEntry> {
    return readAutopilot((await this.read(consistency, options)).view)
  }

  async setAutopilot(
    config: Partial<AutopilotConfig>,
    cas?: number,
    options?: CallOptions,
  ): Promise<boolean> {
    return (await this.propose(autopilotCommand(config, cas), options)).ok
  }

  async cordon(id: string, name: string, options?: CallOptions): Promise<void> {
    await this.propose(cordonCommand(id, name, false), options)
  }

  async drain(id: string, name: string, options?: CallOptions): Promise<void> {
    await this.propose(cordonCommand(id, name, true), options)
  }

  async uncordon(id: string, options?: CallOptions): Promise<void> {
    await this.propose(uncordonCommand(id), options)
  }
}
