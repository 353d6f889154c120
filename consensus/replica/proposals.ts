import { ConsensusError, outcomeUnknown } from '../errors.ts'
import type { ProposeResult } from '../raft/types.ts'
import type { CommandResult } from '../state/types.ts'

interface Waiting {
  readonly resolve: (result: CommandResult) => void
  readonly reject: (error: ConsensusError) => void
}

interface Queued extends Waiting {
  readonly payload: Uint8Array
}

interface Pending extends Waiting {
  readonly term: number
}

type Dropped = Extract<ProposeResult, { dropped: string }>['dropped']

/** The error for a proposal that the protocol refused. Nothing was written. */
function refusal(dropped: Dropped): ConsensusError {
  if (dropped === 'overloaded') {
    return new ConsensusError('CST_PROPOSAL_DROPPED', 'too many writes are waiting for a quorum', {
      retryable: true,
    })
  }
  return new ConsensusError('CST_NOT_LEADER', 'this node does not lead')
}

/**
 * Writes on their way through the log of this leader. First they are queued, so that one append carries those of many
 * clients. Then they are pending under their log index until that index is applied.
 */
export class Proposals {
  #queue: Queued[] = []
  #pending = new Map<number, Pending>()
  readonly #onAnswered: () => void

  /** `onAnswered` is called whenever the last pending write was applied. */
  constructor(onAnswered: () => void) {
    this.#onAnswered = onAnswered
  }

  get pendingCount(): number {
    return this.#pending.size
  }

  /** `queued`: writes not yet handed to the protocol. `pending`: writes in the log that are not applied yet. */
  get sizes(): { readonly queued: number; readonly pending: number } {
    return { queued: this.#queue.length, pending: this.#pending.size }
  }

  /** Queues a write. The caller must arrange for `flush`. */
  add(payload: Uint8Array): Promise<CommandResult> {
    return new Promise<CommandResult>((resolve, reject) => {
      this.#queue.push({ payload, resolve, reject })
    })
  }

  /**
   * Hands all queued writes to the protocol. Answers why they were refused; null if they were accepted.
   * @throws what `propose` throws; then it is unknown whether they are in the log
   */
  flush(
    propose: (payloads: readonly Uint8Array[]) => ProposeResult,
  ): { readonly reason: Dropped; readonly count: number } | null {
    const queue = this.#queue.splice(0)
    if (queue.length === 0) return null
    let placed: ProposeResult
    try {
      placed = propose(queue.map(({ payload }) => payload))
    } catch (error) {
      for (const { reject } of queue) reject(outcomeUnknown(error))
      throw error
    }
    if ('dropped' in placed) {
      const error = refusal(placed.dropped)
      for (const { reject } of queue) reject(error)
      return { reason: placed.dropped, count: queue.length }
    }
    const { index, term } = placed
    queue.forEach(({ resolve, reject }, i) => {
      this.#pending.set(index + i, { term, resolve, reject })
    })
    return null
  }

  /** The entry of `term` at `index` was applied. `result`: the answer of a command; null for any other entry. */
  applied(index: number, term: number, result: CommandResult | null): void {
    const pending = this.#pending.get(index)
    if (pending === undefined) return
    this.#pending.delete(index)
    if (result !== null && pending.term === term) pending.resolve(result)
    // Another leader's entry has this index: the proposal is not in the log and never will be.
    else pending.reject(new ConsensusError('CST_NOT_LEADER', 'the proposal was replaced by another leader'))
    if (this.#pending.size > 0) return
    // A map that lives long would take all that it has held into V8's old generation, with the requests behind it.
    this.#pending = new Map()
    this.#onAnswered()
  }

  /** Rejects the writes that never got into the log. */
  rejectQueued(error: ConsensusError): void {
    for (const { reject } of this.#queue.splice(0)) reject(error)
  }

  /** Rejects the writes that are in the log. They may still be replicated and applied. */
  rejectPending(error: ConsensusError): void {
    for (const { reject } of this.#pending.values()) reject(error)
    this.#pending.clear()
  }
}
