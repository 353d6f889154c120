import { ConsensusError, isConsensusError } from '../errors.ts'

const IN_FLIGHT_MAX = 64
const WAITING_MAX = 10_000
/** Every agent applies a batch without a pause, and etcd takes 1.5 MiB unless its operator says otherwise. */
const BATCH = { commandsMax: 500, bytesMax: 256 << 10 }
/**
 * Commands wait for the transaction before them, so that they share the next one. They wait no longer than this, because etcd
 * can take seconds to give up a transaction that it has lost in an election.
 */
const HOLD_MS = 10

interface Waiting<T> extends PromiseWithResolvers<T> {
  readonly entry: Uint8Array
}

interface QueueCollaborators<T> {
  takesBatches(): boolean
  /**
   * Writes encoded entries in one transaction. Answers an outcome for each, or null if nothing was written and they should be
   * sent again. @throws ConsensusError, `CST_PROPOSAL_DROPPED` if they are too large
   */
  write(entries: readonly Uint8Array[]): Promise<readonly T[] | null>
}

/** Decides which commands share a transaction, and when it is sent. */
export class CommandQueue<T> {
  readonly #with: QueueCollaborators<T>
  readonly #waiting: Waiting<T>[] = []
  #bytesMax = BATCH.bytesMax
  #inFlight = 0
  #isScheduled = false
  /** Runs while the newest transaction holds the next one back. */
  #hold: NodeJS.Timeout | null = null

  constructor(collaborators: QueueCollaborators<T>) {
    this.#with = collaborators
  }

  /** The outcome of an encoded entry. @throws ConsensusError as `write`, or if too many wait */
  add(entry: Uint8Array): Promise<T> {
    if (this.#waiting.length >= WAITING_MAX)
      throw new ConsensusError('CST_PROPOSAL_DROPPED', 'too many writes are waiting for etcd', {
        retryable: true,
      })
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    this.#waiting.push({ entry, promise, resolve, reject })
    this.#schedule()
    return promise
  }

  /** Commands that arrive in one turn of the event loop go together. */
  #schedule(): void {
    if (this.#isScheduled || this.#waiting.length === 0) return
    this.#isScheduled = true
    setImmediate(() => {
      this.#isScheduled = false
      this.#flush()
    })
  }

  #flush(): void {
    while (this.#waiting.length > 0 && this.#inFlight < IN_FLIGHT_MAX) {
      const { count, isFull } = this.#next()
      if (!isFull && this.#hold !== null) return
      void this.#send(this.#waiting.splice(0, count))
    }
  }

  /** How many commands go next, and whether waiting could add none to them. */
  #next(): { readonly count: number; readonly isFull: boolean } {
    const commandsMax = this.#with.takesBatches() ? BATCH.commandsMax : 1
    let count = 0
    let bytes = 0
    for (const { entry } of this.#waiting) {
      bytes += entry.length
      if (bytes > this.#bytesMax) return { count: Math.max(1, count), isFull: true }
      if (++count === commandsMax) return { count, isFull: true }
    }
    return { count, isFull: false }
  }

  async #send(batch: readonly Waiting<T>[]): Promise<void> {
    const release = (): void => {
      clearTimeout(hold)
      if (this.#hold === hold) this.#hold = null
      this.#schedule()
    }
    const hold = setTimeout(release, HOLD_MS)
    this.#hold = hold
    this.#inFlight++
    try {
      const outcomes = await this.#with.write(batch.map(({ entry }) => entry))
      if (outcomes === null) this.#waiting.unshift(...batch)
      else for (const [i, outcome] of outcomes.entries()) batch[i]?.resolve(outcome)
    } catch (error) {
      if (batch.length > 1 && isConsensusError(error, 'CST_PROPOSAL_DROPPED')) this.#sendSmaller(batch)
      else for (const { reject } of batch) reject(error)
    } finally {
      this.#inFlight--
      release()
    }
  }

  /** etcd does not tell its limit. Only a command that exceeds it alone may fail. */
  #sendSmaller(batch: readonly Waiting<T>[]): void {
    const bytes = batch.reduce((sum, { entry }) => sum + entry.length, 0)
    this.#bytesMax = Math.min(this.#bytesMax, bytes / 2)
    this.#waiting.unshift(...batch)
  }
}
