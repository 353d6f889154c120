import { randomBytes } from 'node:crypto'
import { ConsensusError, noLeader, outcomeUnknown } from '../errors.ts'
import { encodeRecord, markRelease } from '../state/codec.ts'
import type { CommandResult } from '../state/types.ts'
import { isNoSpace, isTooLarge, type Keyspace } from './keyspace.ts'
import { type Entry, folderOf, HEAD, headValue, type Position } from './layout.ts'
import type { LogCopy } from './log-copy.ts'
import type { LogReader } from './log-reader.ts'

const IN_FLIGHT_MAX = 64
const WAITING_MAX = 10_000

export const NO_SPACE = 'etcd is full (NOSPACE): compact and defragment it, then run "etcdctl alarm disarm"'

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
  /** By key. Undefined until the entry is applied. */
  readonly #results = new Map<string, CommandResult | null | undefined>()
  readonly #waiting: (() => void)[] = []
  #inFlight = 0
  #written = 0

  constructor(collaborators: AppenderCollaborators) {
    this.#with = collaborators
  }

  /** The copy has applied the entry with this key. */
  applied(key: string, result: CommandResult | null): void {
    if (this.#results.has(key)) this.#results.set(key, result)
  }

  /**
   * Appends an entry at most once, and answers its result.
   * @throws ConsensusError `CST_OUTCOME_UNKNOWN`. After any other the entry has no effect; `CST_NOT_LEADER` says that it was void.
   */
  async append(entry: Entry): Promise<CommandResult> {
    if (this.#waiting.length >= WAITING_MAX)
      throw new ConsensusError('CST_PROPOSAL_DROPPED', 'too many writes are waiting for etcd', {
        retryable: true,
      })
    // Commands must not hold up an election.
    if (entry.kind !== 'command') return this.#append(entry)
    if (this.#inFlight < IN_FLIGHT_MAX) this.#inFlight++
    else await new Promise<void>((resolve) => this.#waiting.push(resolve))
    try {
      return await this.#append(entry)
    } finally {
      const next = this.#waiting.shift()
      if (next === undefined) this.#inFlight--
      else next()
    }
  }

  async #append(entry: Entry): Promise<CommandResult> {
    const { copy, reader } = this.#with
    for (;;) {
      const { position } = copy
      if (position === null || !reader.isWatching) throw noLeader()
      const key = `${folderOf('log', position)}/${this.#writer}.${++this.#written}`
      this.#results.set(key, undefined)
      try {
        if (await this.#write(key, entry, position)) return this.#resultOf(key)
      } finally {
        this.#results.delete(key)
      }
      await reader.sync().catch(() => Promise.reject(noLeader()))
    }
  }

  #resultOf(key: string): CommandResult {
    const result = this.#results.get(key)
    // A snapshot has taken the copy past the entry.
    if (result === undefined) throw outcomeUnknown()
    if (result === null) throw new ConsensusError('CST_NOT_LEADER', 'another node leads')
    return result
  }

  /** True once the copy is past the entry. False if nothing was written, because the generation is over or the log went back. */
  async #write(key: string, entry: Entry, position: Position): Promise<boolean> {
    const { keys, copy, reader, onNoSpace } = this.#with
    const { state } = copy
    const generation = position.generation + Number(entry.kind === 'cut')
    try {
      const revision = await keys.change({
        when: [
          { key: HEAD, value: headValue(position) },
          { key: HEAD, revisionMin: position.revision },
        ],
        put: { [key]: encodeEntry(entry), [HEAD]: headValue({ ...position, generation }) },
      })
      if (revision !== null) await copy.waitApplied(copy.indexOf(revision)).promise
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
      if (this.#results.get(key) !== undefined || copy.state !== state) return true
      throw new ConsensusError('CST_DISK_FULL', NO_SPACE, { retryable: true })
    }
  }
}

function encodeEntry(entry: Entry): Uint8Array {
  const bytes = encodeRecord(entry)
  return entry.kind === 'command' ? markRelease(bytes, entry.record.command) : bytes
}
