import type { Logger } from 'pino'
import type { Clock, Timers } from '../../../runtime/clock.ts'
import { Loop } from '../../../runtime/loop.ts'
import { GRACE_MS } from '../blobs.ts'
import { SourceError } from '../errors.ts'
import type { SourceRecords } from '../records.ts'
import { inBatches, PAGES_AT_ONCE } from './batches.ts'
import type { BlobStore } from './blob-store.ts'
import type { StoreDisk } from './disk.ts'
import { hashesOf, type Obtainer } from './obtain.ts'
import { hasVanished, type SavedCopyState } from './saved.ts'

interface CollectorCollaborators {
  readonly store: BlobStore
  readonly obtainer: Pick<Obtainer, 'manifest'>
  readonly records: SourceRecords
  readonly disk: StoreDisk
  readonly saved: () => SavedCopyState
  /** Hears that neither the cluster nor this host has anything of the source. */
  readonly emptied: () => void
  readonly clock: Clock & Timers
  readonly log: Logger
}

/** A collection looks at every file, so it follows a change only after this time. */
export const COLLECT_MS = 60_000
/** In place of `GRACE_MS`, when the disk is full or the source has been removed. */
export const SHORT_GRACE_MS = 10_000
/** How long blobs outlast a record that has vanished. The restore may be a mistake, and pushed files exist nowhere else. */
export const VANISHED_GRACE_MS = 7 * 24 * 3_600_000
/** So many hosts are asked for a damaged manifest. */
const HOSTS_MAX = 4

/** Frees the room of the blobs of one source that nobody needs any more. It decides nothing without a leader. */
export class BlobCollector {
  readonly #name: string
  readonly #with: CollectorCollaborators
  readonly #loop: Loop
  #dueAt = Infinity
  #shortUntil = -Infinity

  constructor(name: string, collaborators: CollectorCollaborators) {
    this.#name = name
    this.#with = collaborators
    const { store, disk, clock, log } = collaborators
    const shortage = (): void => {
      // Shortages come in numbers.
      this.within(clock.now() < this.#shortUntil ? SHORT_GRACE_MS : 0)
      this.#shortUntil = clock.now() + COLLECT_MS
    }
    this.#loop = new Loop(
      { retryMs: 0 },
      {
        step: (signal) => this.#step(signal),
        watch: () => [disk.shortages.add(shortage), store.closings.add(() => this.within(COLLECT_MS))],
        failed: (err) => {
          log.debug({ err, source: name }, 'the unused files of a source cannot be removed now')
          this.within(SHORT_GRACE_MS)
        },
        timers: clock,
      },
    )
  }

  start(): void {
    this.within(COLLECT_MS)
    this.#loop.start()
  }

  stop(): Promise<void> {
    return this.#loop.stop()
  }

  /** Asks for a collection after at most so many milliseconds. */
  within(ms: number): void {
    const at = this.#with.clock.now() + ms
    if (at >= this.#dueAt) return
    this.#dueAt = at
    this.#loop.wake()
  }

  async #step(signal: AbortSignal): Promise<number> {
    const { clock } = this.#with
    if (clock.now() >= this.#dueAt) {
      this.#dueAt = Infinity
      await this.#collect(signal)
    }
    return this.#dueAt - clock.now()
  }

  async #collect(signal: AbortSignal): Promise<void> {
    const { store, records, saved, emptied, clock } = this.#with
    // A revision that is recorded or adopted from now on has used its blobs, unless it shares them with the current one.
    const begunAt = clock.wall()
    const { current } = saved()
    await records.refresh({ signal })
    if (records.sources.unreadable.has(this.#name)) return
    const source = records.sources.values.get(this.#name)
    const isRemoved = source === undefined && records.removals.values.has(this.#name)
    const graceMs = isRemoved || clock.now() < this.#shortUntil ? SHORT_GRACE_MS : GRACE_MS
    const hashes = await this.#mark(current?.id ?? null, source?.revisions.map(({ id }) => id) ?? [], signal)
    // The copy may not have noted it yet.
    const vanishedAt = hasVanished(current, source) ? begunAt : saved().vanishedAt
    const writtenUntil = !isRemoved && begunAt < vanishedAt + VANISHED_GRACE_MS ? vanishedAt : 0
    const hasSpared = await store.sweep(
      { hashes, usedSince: begunAt, awaitedSince: begunAt - graceMs, writtenUntil },
      signal,
    )
    if (hasSpared) this.within(graceMs)
    if (store.isEmpty && saved().current === null && !records.sources.values.has(this.#name)) emptied()
  }

  /** The blobs of the current revision, and of those others whose manifest this host has got. */
  async #mark(
    current: string | null,
    recorded: readonly string[],
    signal: AbortSignal,
  ): Promise<ReadonlySet<string>> {
    const { store, obtainer } = this.#with
    await store.load()
    const hashes = new Set<string>()
    const pagesSeen = new Set<string>()
    for (const id of new Set([...(current === null ? [] : [current]), ...recorded])) {
      if (id !== current && store.bytesOf(id) === undefined) continue
      const manifest = await obtainer
        .manifest(id, { signal, hostsMax: HOSTS_MAX })
        .catch((error: unknown) => {
          const isLost =
            error instanceof SourceError && (error.code === 'SRC_NOT_FOUND' || error.code === 'SRC_REFUSED')
          if (isLost && id !== current) return null
          throw error
        })
      hashes.add(id)
      const unseen = manifest?.pages.filter(({ hash }) => !pagesSeen.has(hash)) ?? []
      for (const { hash } of unseen) pagesSeen.add(hash)
      for await (const pages of inBatches(unseen, PAGES_AT_ONCE))
        for (const hash of pages.flatMap(hashesOf)) hashes.add(hash)
    }
    return hashes
  }
}
