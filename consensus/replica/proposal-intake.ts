import type { Clock } from '../../runtime/clock.ts'
import { ConsensusError } from '../errors.ts'
import type { ReplicaMetrics } from '../metrics/metrics.ts'
import { encodeCompactLogRecord, encodeLogRecord, type Proposal } from '../state/codec.ts'
import { isProposal } from '../state/command-check.ts'
import type { StateMachine } from '../state/state-machine.ts'
import type { CommandResult } from '../state/types.ts'
import type { PatientStore } from '../storage/patient-store.ts'
import type { PeerWire } from '../transport/peer-wire.ts'
import type { Driver } from './driver.ts'
import { Gatherer } from './gatherer.ts'
import { LogClock } from './log-clock.ts'
import type { LogWriter } from './log-writer.ts'
import type { Participation } from './participation.ts'
import type { Proposals } from './proposals.ts'
import { RulesFence } from './rules-fence.ts'

/** Longest wait for the write under way. Proposals must not pile up here, where no bound counts them. */
const COLLECT_MS_MAX = 5

interface ProposalIntakeCollaborators {
  readonly participation: Pick<Participation, 'ended' | 'fail'>
  readonly driver: Pick<Driver, 'raft' | 'isLeader' | 'pump'>
  readonly store: Pick<PatientStore, 'full'>
  readonly writer: Pick<LogWriter, 'isOverloaded' | 'afterWrite'>
  readonly proposals: Pick<Proposals, 'add' | 'flush' | 'pendingCount'>
  readonly wire: Pick<PeerWire, 'readsBinary'>
  readonly clock: Clock
  readonly state: () => StateMachine
  readonly metrics: ReplicaMetrics | null
}

/**
 * Accepts proposals on the leader, stamps the time on them, and hands them to the protocol in batches: all that
 * arrive in one turn, during one write to the disk, or while the `Gatherer` waits for more.
 */
export class ProposalIntake {
  readonly #with: ProposalIntakeCollaborators
  readonly #clock: LogClock
  readonly #fence = new RulesFence()
  readonly #gatherer: Gatherer
  /** Whether the batch that is being collected is binary; null before its first proposal. */
  #isBinary: boolean | null = null

  constructor(collaborators: ProposalIntakeCollaborators) {
    this.#with = collaborators
    this.#clock = new LogClock(collaborators.clock)
    this.#gatherer = new Gatherer(collaborators.clock, () => this.#collect())
  }

  /**
   * Proposes on this node and answers the result of applying it.
   * @throws ConsensusError `CST_NOT_LEADER`, `CST_PROPOSAL_DROPPED` or `CST_STALE_RULES` (not in the log),
   *   `CST_OUTCOME_UNKNOWN` (leadership was lost meanwhile).
   */
  propose(record: Proposal): Promise<CommandResult> {
    const refusal = this.#refusal(record) ?? this.#staleRules(record)
    if (refusal !== null) return Promise.reject(refusal)
    const { proposals, driver, state } = this.#with
    const at = this.#clock.stamp(driver.raft?.term ?? 0, state())
    const { origin, sequence, acknowledged, command } = record
    this.#isBinary ??= this.#doAllReadBinary()
    const encode = this.#isBinary ? encodeCompactLogRecord : encodeLogRecord
    const payload = encode({ origin, sequence, acknowledged, command, at })
    const result = proposals.add(payload)
    this.#fence.queued(command)
    this.#gatherer.add(payload.length, proposals.pendingCount)
    return result
  }

  /** The last pending proposal was applied. */
  answered(): void {
    this.#gatherer.answered()
  }

  /** While one member does not, each can still go back to the release that it had before. */
  #doAllReadBinary(): boolean {
    const { driver, wire } = this.#with
    return [...(driver.raft?.progress.keys() ?? [])].every((id) => wire.readsBinary(id))
  }

  /** The disk takes nothing before its write has ended. Until then, more appends would only cost more messages. */
  #collect(): void {
    this.#with.writer.afterWrite(COLLECT_MS_MAX, () => setImmediate(() => this.#flush()))
  }

  #refusal(record: unknown): ConsensusError | null {
    const { participation, driver, store, writer, metrics } = this.#with
    const { ended } = participation
    if (ended !== null) return ended
    if (!driver.isLeader) return new ConsensusError('CST_NOT_LEADER', 'this node does not lead')
    if (store.full !== null) return store.full
    if (writer.isOverloaded) {
      metrics?.dropped('overloaded', 1)
      return new ConsensusError('CST_PROPOSAL_DROPPED', 'too many writes are waiting for the disk', {
        retryable: true,
      })
    }
    if (!isProposal(record)) {
      metrics?.dropped('malformed', 1)
      return new ConsensusError('CST_PROPOSAL_DROPPED', 'the proposal is malformed')
    }
    return null
  }

  #staleRules({ rulesIndex }: Proposal): ConsensusError | null {
    const { raft } = this.#with.driver
    if (rulesIndex === undefined || raft === null) return null
    if (this.#fence.isCurrent(rulesIndex, raft.term, raft.log.lastIndex)) return null
    return new ConsensusError('CST_STALE_RULES', 'the access rules may have changed', { retryable: true })
  }

  #flush(): void {
    const { driver, proposals, participation, metrics } = this.#with
    const { raft } = driver
    this.#gatherer.taken()
    this.#isBinary = null
    if (raft === null) return
    try {
      const dropped = proposals.flush((payloads) => raft.propose(payloads))
      this.#fence.appended(raft.log.lastIndex)
      if (dropped !== null && dropped.reason !== 'change-pending')
        metrics?.dropped(dropped.reason, dropped.count)
    } catch (error) {
      participation.fail(error as Error)
      return
    }
    driver.pump()
  }
}
