import { setTimeout as sleep } from 'node:timers/promises'
import type { CallOptions, ConsensusClient } from '../../../../consensus/client.ts'
import { restoreFailed } from '../../../../consensus/errors.ts'
import { RESTORING_KEY } from './records.ts'

/** Much longer than the log keeps a silent restore, so the lock never expires while its restore can still be committed. */
const LOCK_MS = 300_000
/** The holder needs about three entries of the log. */
const PATIENCE_MS = 2_000
const LOOK_MS = 50
/** Flags of a lock that was taken after its restore began. 0.1.0 takes it before, so a newer restore may not end that one. */
const TAKEN_AFTER_BEGIN = 1n

/**
 * A restore writes the tokens again that it has read, so none may change between that read and its last entry. This lock sees to
 * that. All methods throw ConsensusError.
 */
export class RestoreLock {
  readonly #client: Pick<ConsensusClient, 'read' | 'propose'>
  #index: number | null = null

  constructor(client: Pick<ConsensusClient, 'read' | 'propose'>) {
    this.#client = client
  }

  /** Call it once the restore has begun. */
  async take(call: CallOptions): Promise<void> {
    const lock = { key: RESTORING_KEY, value: new Uint8Array(), flags: TAKEN_AFTER_BEGIN, ttlMs: LOCK_MS }
    const { ok, index } = await this.#client.propose({ type: 'kv.set', ...lock, cas: 0 }, call)
    if (!ok) throw restoreFailed('another restore is under way')
    this.#index = index
  }

  /** Call it only once the last entry of the restore was applied. After a failure that entry may still be on its way. */
  async release(): Promise<void> {
    if (this.#index !== null)
      await this.#client.propose({ type: 'kv.delete', key: RESTORING_KEY, cas: this.#index })
  }

  /**
   * Gives the holder a moment. Then it ends the holder's restore, in case that agent is only slow, and removes the lock.
   * Answers false for the lock of an agent of 0.1.0, which only a caller that begins a restore of its own may remove.
   */
  async clear(call: CallOptions, { isRestoring = false } = {}): Promise<boolean> {
    const client = this.#client
    const lock = (await client.read('default', call)).view.kvGet(RESTORING_KEY)
    if (lock === undefined) return true
    if (lock.flags !== TAKEN_AFTER_BEGIN && !isRestoring) return false
    for (let waitedMs = 0; waitedMs < PATIENCE_MS; waitedMs += LOOK_MS) {
      await sleep(LOOK_MS)
      if ((await client.read('stale')).view.kvGet(RESTORING_KEY)?.modifyIndex !== lock.modifyIndex)
        return true
    }
    const unreported = { ...call, onApplied: undefined }
    await client.propose({ type: 'restore.begin', id: crypto.randomUUID() }, unreported)
    await client.propose({ type: 'kv.delete', key: RESTORING_KEY, cas: lock.modifyIndex }, unreported)
    return true
  }
}
