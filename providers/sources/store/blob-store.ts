import { Listeners } from '../../../runtime/listeners.ts'
import type { Blob, Blobs, BlobWriter } from '../blobs.ts'
import { BLOBS_AT_ONCE, inBatches } from './batches.ts'
import { Packs, type PacksCollaborators } from './packs.ts'
import { readBlobs } from './read.ts'
import { type SweepRetention, sweep } from './sweep.ts'
import { PackWriter } from './writer.ts'

interface StoreCollaborators extends PacksCollaborators {
  /** The most that one blob may hold. */
  readonly bytesMax: () => number
}

/** The blobs of one source, in a folder that it creates with the first. Its methods throw DiskError if the disk fails. */
export class BlobStore implements Blobs {
  /** Hears that a blob was found damaged, and has been dropped. */
  readonly damages: Listeners
  /** Hears that a writer was closed. */
  readonly closings = new Listeners()
  readonly #packs: Packs
  readonly #with: StoreCollaborators
  /** When each was opened, in Unix ms. */
  readonly #writers = new Set<{ readonly since: number }>()

  constructor(folder: string, collaborators: StoreCollaborators) {
    this.#packs = new Packs(folder, collaborators)
    this.#with = collaborators
    this.damages = this.#packs.damages
  }

  /** Whether it has neither a pack nor an open writer. Call `load` first. */
  get isEmpty(): boolean {
    return this.#packs.all.size === 0 && this.#writers.size === 0
  }

  load(): Promise<void> {
    return this.#packs.load()
  }

  /** Undefined for a blob that it lacks. Call `load` first. */
  bytesOf(hash: string): number | undefined {
    return this.#packs.slots.get(hash)?.bytes
  }

  /** As `missing` for one blob. Call `load` first. */
  lacks(hash: string): boolean {
    return !this.#packs.use(hash)
  }

  /** The blobs that it has count as just added, so that a sweep leaves them for the caller. */
  async missing(hashes: readonly string[]): Promise<readonly string[]> {
    await this.load()
    const missing = new Set<string>()
    for await (const some of inBatches(hashes, BLOBS_AT_ONCE))
      for (const hash of some) if (this.lacks(hash)) missing.add(hash)
    return [...missing]
  }

  read(hashes: readonly string[], signal: AbortSignal): AsyncIterable<Blob> {
    return readBlobs(this.#packs, hashes, signal)
  }

  async writer(): Promise<BlobWriter> {
    const open = { since: this.#with.clock.wall() }
    this.#writers.add(open)
    const closed = (): void => {
      this.#writers.delete(open)
      this.closings.notify()
    }
    const writer = new PackWriter(this.#packs, { bytesMax: this.#with.bytesMax(), closed })
    await this.load().catch(async (error: unknown) => {
      await writer.close()
      throw error
    })
    return writer
  }

  /** Says that a recorded revision has these blobs, so they need no grace once no revision has them. */
  recorded(hashes: Iterable<string>): void {
    const now = this.#with.clock.wall()
    for (const hash of hashes) {
      const slot = this.#packs.slots.get(hash)
      if (slot === undefined) continue
      slot.usedAt = now
      slot.isAwaited = false
    }
  }

  /** As `sweep`. It also keeps all that was used since the oldest open writer was opened. Two calls must not overlap. */
  sweep(keep: SweepRetention, signal: AbortSignal): Promise<boolean> {
    const usedSince = Math.min(keep.usedSince, ...Array.from(this.#writers, ({ since }) => since))
    return sweep(this.#packs, { ...keep, usedSince }, signal)
  }

  /** Frees the room of large blobs that were found damaged. */
  removeUnused(): Promise<void> {
    return this.#packs.removeUnused()
  }
}
