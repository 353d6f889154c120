import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { isConsensusError, noLeader, outcomeUnknown } from '../errors.ts'
import type { Command, CommandResult, LogRecord } from '../state/types.ts'

export const RETRY_MS = 25

/** Repeats a command until its outcome is known. It keeps its number, so the state machine applies it once. */
export class Proposer {
  readonly #origin = randomUUID()
  readonly #outstanding = new Set<number>()
  #sequence = 0
  #oldest = 1

  /** Makes attempts while `isWanted`. @throws ConsensusError as `ConsensusClient.propose` */
  async propose(
    command: Command,
    attempt: (record: Omit<LogRecord, 'at'>) => Promise<CommandResult>,
    isWanted: () => boolean,
  ): Promise<CommandResult> {
    const sequence = ++this.#sequence
    this.#outstanding.add(sequence)
    let uncertain = false
    try {
      while (isWanted()) {
        while (!this.#outstanding.has(this.#oldest)) this.#oldest++
        try {
          return await attempt({ origin: this.#origin, sequence, acknowledged: this.#oldest, command })
        } catch (error) {
          uncertain ||= isConsensusError(error, 'CST_OUTCOME_UNKNOWN')
          if (!uncertain && !isConsensusError(error, 'CST_NO_LEADER')) throw error
          // The caller's guard has refused the write, and would do so again.
          if (!isConsensusError(error)) throw outcomeUnknown(error)
          if (isConsensusError(error, 'CST_PROPOSAL_DROPPED') && !error.retryable) break
          await sleep(RETRY_MS)
        }
      }
      throw uncertain ? outcomeUnknown() : noLeader()
    } finally {
      this.#outstanding.delete(sequence)
    }
  }
}
