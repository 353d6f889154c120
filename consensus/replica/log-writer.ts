import type { Clock } from '../../runtime/clock.ts'
import type { ReplicaMetrics } from '../metrics/metrics.ts'
import type { Ready } from '../raft/types.ts'
import type { LogStore } from '../storage/log-store.ts'
import { type WriteBatch, WriteQueue } from './write-queue.ts'

function bytesOf(ready: Ready): number {
  return ready.entries.reduce((sum, entry) => sum + entry.data.length, 0)
}

interface LogWriterCollaborators {
  readonly store: LogStore
  readonly clock: Clock
  readonly metrics: ReplicaMetrics | null
  /**
   * Resolves when no snapshot is being saved. The store takes one at a time, and the one under way would be of an older
   * state.
   */
  readonly snapshotSaved: () => Promise<void>
}

/** Maximum bytes of entries that wait for the disk. Beyond it, new entries are refused. */
const QUEUE_BYTES_MAX = 64 << 20
/** A disk counts as hanging when a write takes this many ticks. */
const STALLED_TICKS = 50

/** Writes queued Readies to the store, one batch at a time, and notices when too much waits or the disk hangs. */
export class LogWriter {
  readonly #with: LogWriterCollaborators
  readonly #queue = new WriteQueue()
  /** Entry bytes queued and being written. */
  #bytes = 0
  #isWriting = false
  #ticks = 0
  readonly #waiting = new Set<() => void>()

  constructor(collaborators: LogWriterCollaborators) {
    this.#with = collaborators
  }

  /** Queues what a Ready needs written, or sent after a write. Does nothing if it needs neither. */
  add(ready: Ready, records: Iterable<Uint8Array> | null): void {
    this.#queue.add(ready, records)
    this.#bytes += bytesOf(ready)
  }

  /** True while too much waits to accept more. */
  get isOverloaded(): boolean {
    return this.#bytes > QUEUE_BYTES_MAX
  }

  get hasQueued(): boolean {
    return !this.#queue.isEmpty
  }

  /** Number of waiting writes, and the bytes of their entries' data. */
  get queued(): { readonly length: number; readonly bytes: number } {
    const { readies } = this.#queue
    return { length: readies.length, bytes: readies.reduce((sum, ready) => sum + bytesOf(ready), 0) }
  }

  /** Calls `then` once: when the write under way has ended, at once if there is none, and after `waitMsMax` at the latest. */
  afterWrite(waitMsMax: number, then: () => void): void {
    if (!this.#isWriting) {
      then()
      return
    }
    const end = () => {
      clearTimeout(timer)
      this.#waiting.delete(end)
      then()
    }
    const timer = setTimeout(end, waitMsMax)
    this.#waiting.add(end)
  }

  /** One unit of time passed. */
  tick(): void {
    if (this.#isWriting) this.#ticks++
  }

  /** True while a write takes far longer than a working disk needs. */
  get isStalled(): boolean {
    return this.#ticks >= STALLED_TICKS
  }

  /**
   * Makes the next batch durable and answers its Readies in order. Never call it twice at a time.
   * @throws what the store throws
   */
  async writeNext(): Promise<readonly Ready[]> {
    const batch = this.#queue.take()
    this.#isWriting = true
    try {
      if (batch.mustSync) await this.#write(batch)
    } finally {
      this.#isWriting = false
      this.#ticks = 0
      for (const end of this.#waiting) end()
    }
    for (const ready of batch.readies) this.#bytes -= bytesOf(ready)
    return batch.readies
  }

  async #write({ hardState, entries, install }: WriteBatch): Promise<void> {
    const { store, clock, metrics, snapshotSaved } = this.#with
    const started = clock.now()
    if (install !== null) {
      await snapshotSaved()
      await store.installSnapshot(install.meta, install.records, install.hardState)
    }
    if (install === null || entries.length > 0) await store.write({ hardState, entries, sync: true })
    this.#queue.written()
    metrics?.written(entries.length, clock.now() - started, entries.at(-1)?.index ?? 0)
  }

  /** Writes what was not worth a write of its own. Must be the last call. @throws what the store throws */
  async finish(): Promise<void> {
    const { lazyHardState: hardState } = this.#queue
    if (hardState !== null) await this.#with.store.write({ hardState, entries: [], sync: true })
  }
}
