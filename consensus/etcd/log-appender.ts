import { randomBytes } from 'node:crypto'
import { ConsensusError, noLeader, outcomeUnknown } from '../errors.ts'
import { encodeRecord, markRelease } from '../state/codec.ts'
import type { CommandResult } from '../state/types.ts'
import { CommandQueue } from './command-queue.ts'
import { isNoSpace, isTooLarge, type Keyspace } from './keyspace.ts'
import { type Batch, type EtcdEntry, folderOf, HEAD, headValue, type Position } from './layout.ts'
import type { LogCopy } from './log-copy.ts'
import type { LogReader } from './log-reader.ts'

export const NO_SPACE = 'etcd is full (NOSPACE): compact and defragment it, then run "etcdctl alarm disarm"'

/** Null if the entry was void. */
type Outcome = CommandResult | null

interface AppenderCollaborators {
  readonly keys: Keyspace
  readonly copy: LogCopy
  readonly reader: LogReader
  readonly onNoSpace: () => void
}

/** Writes entries to the log in etcd, and finds their results when the copy has applied them. */
export class LogAppender {
  readonly #with: AppenderCollaborators
  readonly #writer = randomBytes(9).toString('base64url')
  /** By key. Empty until its entries are applied. */
  readonly #outcomes = new Map<string, Outcome[]>()
  readonly #commands = new CommandQueue({
    takesBatches: () => this.#with.copy.group.takesBatches === true,
    write: (entries) => this.#attempt(entries, false),
  })
  #written = 0

  constructor(collaborators: AppenderCollaborators) {
    this.#with = collaborators
  }

  /** The copy has applied the next entry of this key. */
  applied(key: string, outcome: Outcome): void {
    this.#outcomes.get(key)?.push(outcome)
  }

  /**
   * Appends an entry at most once, and answers its result.
   * @throws ConsensusError `CST_OUTCOME_UNKNOWN`. After any other the entry has no effect; `CST_NOT_LEADER` and
   *   `CST_STALE_RULES` say that it was void.
   */
  async append(entry: EtcdEntry): Promise<CommandResult> {
    // Commands must not hold up an election.
    const outcome = await (entry.kind === 'command'
      ? this.#commands.add(encodeEntry(entry))
      : this.#alone(entry))
    if (outcome !== null) return outcome
    throw 'rulesIndex' in entry
      ? new ConsensusError('CST_STALE_RULES', 'the access rules may have changed', { retryable: true })
      : new ConsensusError('CST_NOT_LEADER', 'another node leads')
  }

  async #alone(entry: EtcdEntry): Promise<Outcome> {
    for (;;) {
      const [outcome] = (await this.#attempt([encodeEntry(entry)], entry.kind === 'cut')) ?? []
      if (outcome !== undefined) return outcome
    }
  }

  /**
   * One transaction, in the generation that the copy has at this call. So a batch cannot follow the cut that ends batches.
   * Null if nothing was written; the copy is then up to date.
   */
  async #attempt(entries: readonly Uint8Array[], isCut: boolean): Promise<readonly Outcome[] | null> {
    const { copy, reader } = this.#with
    const { position } = copy
    if (position === null || !reader.isWatching) throw noLeader()
    const key = `${folderOf('log', position)}/${this.#writer}.${++this.#written}`
    const outcomes: Outcome[] = []
    this.#outcomes.set(key, outcomes)
    const isWritten = await this.#write(key, keyValue(entries), position, isCut).finally(() =>
      this.#outcomes.delete(key),
    )
    if (!isWritten)
      return reader.sync().then(
        () => null,
        () => Promise.reject(noLeader()),
      )
    // A snapshot has taken the copy past the key.
    if (outcomes.length !== entries.length) throw outcomeUnknown()
    return outcomes
  }

  /** True once the copy is past the key. False if nothing was written, because the generation is over or the log went back. */
  async #write(key: string, value: Uint8Array, position: Position, isCut: boolean): Promise<boolean> {
    const { keys, copy, reader, onNoSpace } = this.#with
    const { state } = copy
    const generation = position.generation + Number(isCut)
    try {
      const revision = await keys.change({
        when: [
          { key: HEAD, value: headValue(position) },
          { key: HEAD, revisionMin: position.revision },
        ],
        put: { [key]: value, [HEAD]: headValue({ ...position, generation }) },
      })
      if (revision !== null) await copy.reach(revision)
      return revision !== null
    } catch (error) {
      if (isTooLarge(error))
        throw new ConsensusError(
          'CST_PROPOSAL_DROPPED',
          'the write is larger than the --max-request-bytes of etcd',
        )
      if (!isNoSpace(error)) throw outcomeUnknown(error)
      onNoSpace()
      // etcd may carry out the write that exceeds its quota, and still answer with this error.
      await reader.sync().catch((cause) => Promise.reject(outcomeUnknown(cause)))
      if (this.#outcomes.get(key)?.length !== 0 || copy.state !== state) return true
      throw new ConsensusError('CST_DISK_FULL', NO_SPACE, { retryable: true })
    }
  }
}

function keyValue(entries: readonly Uint8Array[]): Uint8Array {
  const [first, second] = entries
  return first !== undefined && second === undefined
    ? first
    : encodeRecord({ kind: 'batch', entries } satisfies Batch)
}

function encodeEntry(entry: EtcdEntry): Uint8Array {
  const bytes = encodeRecord(entry)
  return entry.kind === 'command' ? markRelease(bytes, entry.record.command) : bytes
}
