import { randomUUID } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type {
  CallOptions,
  Command,
  CommandResult,
  ConsensusClient,
  Consistency,
  KeyRecord,
  KvEntry,
  SavedKeys,
  StateView,
} from '../client.ts'
import { isConsensusError, restoreFailed } from '../errors.ts'
import { clusterKeyOf, isAddedByRestore, isLeftOutOfBackup } from '../state/keys.ts'
import { restoreCrc } from '../state/restore.ts'
import { recordBytes } from '../state/size.ts'

/** Approximate size of one part of a restore, so that no log entry outgrows a network frame. */
const PART_BYTES = 512 << 10
/** A walk over a full store in one turn of the event loop would cost a leader its place. */
const KEYS_PER_TURN = 10_000
const PROPOSAL_TIMEOUT_MS = 30_000
/** Every node puts all keys in place before it answers. */
const COMMIT_TIMEOUT_MS = 120_000

type Batches = Iterable<Iterable<KeyRecord>> | AsyncIterable<Iterable<KeyRecord>>

/** The keys of a state that belong in a backup, in order. */
export async function savedRecords(view: StateView): Promise<Pick<SavedKeys, 'records' | 'modifyIndex'>> {
  const records: KeyRecord[] = []
  let modifyIndex = 0
  for (const entry of view.kvFrozen()) {
    if (!isSaved(entry)) continue
    const { key, value, flags, ttl } = entry
    records.push(ttl === undefined ? entry : { key, value, flags, ttlMs: ttl.ms })
    modifyIndex = Math.max(modifyIndex, entry.modifyIndex)
    if (records.length % KEYS_PER_TURN === 0) await nextTurn()
  }
  return { records, modifyIndex }
}

/**
 * Reads and replaces all keys at once. Sessions, locks and leases belong to the running cluster, so a backup leaves
 * them out.
 */
export class KeyBackup {
  readonly #client: ConsensusClient

  constructor(client: ConsensusClient) {
    this.#client = client
  }

  /** The keys of one moment, in order. Their values are not copied. @throws ConsensusError as `ConsensusClient.read` */
  async read(consistency: Consistency, options: CallOptions = {}): Promise<SavedKeys> {
    const { view, knownLeader, lastContactMs } = await this.#client.read(consistency, options)
    const { term, clusterId } = this.#client.status()
    const index = view.appliedIndex
    return { index, term, clusterId, ...(await savedRecords(view)), knownLeader, lastContactMs }
  }

  /**
   * Replaces the keys through the log. Their parts are staged on every node, and a last entry puts them all in place.
   * Nothing changes unless that entry is committed. `batches` is first read once the restore has begun.
   * @param isFull only if no node runs 0.1.0
   * @throws ConsensusError `CST_RESTORE_FAILED`, `CST_NO_LEADER` (nothing changed),
   *   `CST_OUTCOME_UNKNOWN` (only for the last entry: the keys may have been replaced); what `batches` throws
   */
  async restore(batches: Batches, call: CallOptions = {}, { isFull = false } = {}): Promise<void> {
    const { signal, onApplied } = call
    const staging = { timeoutMs: PROPOSAL_TIMEOUT_MS, onApplied: undefined, ...(signal && { signal }) }
    const id = randomUUID()
    let parts = 0
    let crc = 0
    await this.#stage({ type: isFull ? 'restore.beginFull' : 'restore.begin', id }, { ...call, ...staging })
    for await (const part of partsOf(batches)) {
      await this.#stage({ type: 'restore.part', id, part: parts, records: part }, staging)
      crc = restoreCrc(part, crc)
      parts++
    }
    if (signal?.aborted) throw restoreFailed('it was given up')
    const committing = { ...staging, timeoutMs: COMMIT_TIMEOUT_MS, onApplied }
    accepted(await this.#client.propose({ type: 'restore.commit', id, parts, crc }, committing))
  }

  /** Proposes a command that only stages: whatever happens to it, no key has changed yet. */
  async #stage(command: Command, call: CallOptions): Promise<void> {
    try {
      accepted(await this.#client.propose(command, call))
    } catch (error) {
      if (!isConsensusError(error, 'CST_OUTCOME_UNKNOWN')) throw error
      throw restoreFailed('the leader did not answer', error)
    }
  }
}

/** The agents give a TTL only to what is under way, such as the restart of a container. */
function isSaved({ key, ttl }: KvEntry): boolean {
  if (clusterKeyOf(key) === undefined) return true
  return ttl === undefined && (!isLeftOutOfBackup(key) || isAddedByRestore(key))
}

function accepted(result: CommandResult): void {
  if (result.error !== undefined) throw restoreFailed(result.error)
}

async function* partsOf(batches: Batches): AsyncGenerator<KeyRecord[]> {
  let part: KeyRecord[] = []
  let bytes = 0
  for await (const records of batches) {
    for (const { key, value, flags, ttlMs } of records) {
      const record = ttlMs === undefined ? { key, value, flags } : { key, value, flags, ttlMs }
      if (part.length > 0 && bytes + recordBytes(record) > PART_BYTES) {
        yield part
        part = []
        bytes = 0
      }
      part.push(record)
      bytes += recordBytes(record)
    }
  }
  if (part.length > 0) yield part
}
