import type { Logger } from 'pino'
import { isConsensusError } from '../../../consensus/errors.ts'
import { backoffMs } from '../../../runtime/backoff.ts'
import type { Clock, Timers } from '../../../runtime/clock.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { Loop } from '../../../runtime/loop.ts'
import { SourceError } from '../errors.ts'
import type { SourceRecords } from '../records.ts'
import type { HostReport, Revision } from '../source.ts'
import type { Peers } from '../transfer/download.ts'
import type { BulkTransfers } from '../transfer/protocol.ts'
import { BlobStore } from './blob-store.ts'
import { BlobCollector, SHORT_GRACE_MS } from './collector.ts'
import type { StoreDisk } from './disk.ts'
import { Obtainer } from './obtain.ts'
import { hasVanished, NOTHING, readSaved, type SavedCopyState, writeSaved } from './saved.ts'

export interface CopyCollaborators {
  readonly records: SourceRecords
  readonly disk: StoreDisk
  readonly peers: Peers
  readonly bulk: BulkTransfers
  /** The most that the files of a revision may hold together. */
  readonly bytesMax: () => number
  /** Hears that the current revision or the error may have changed. */
  readonly changed: () => void
  /** Hears that neither the cluster nor this host has anything of the source. */
  readonly emptied: () => void
  readonly clock: Clock & Timers
  readonly log: Logger
}

const RETRY = { firstMs: 100, maxMs: 10_000 }
const BUSY_MS_MAX = 1000
/** One attempt asks so many hosts. In a larger cluster the next asks others. */
export const HOSTS_MAX = 16
/** A copy gives way to a newer revision only after this time, and only so often in a row. So some revision is always reached. */
export const SUPERSEDE_MS = 1000
export const SUPERSEDED_MAX = 3

/** What this host has of one source. It follows the record. */
export class SourceCopy {
  readonly store: BlobStore
  readonly obtainer: Obtainer
  readonly #name: string
  readonly #folder: string
  readonly #with: CopyCollaborators
  readonly #loop: Loop
  readonly #collector: BlobCollector
  #saved: SavedCopyState
  /** The newest revision of the record when that was last looked at. */
  #seen: Revision | null = null
  #attempt: { readonly id: string; readonly begunAt: number; readonly abort: AbortController } | null = null
  #progress: HostReport['progress'] = null
  #error: string | null = null
  #isNowhere = false
  #failures = 0
  #isBusy = false
  #superseded = 0

  constructor(name: string, folder: string, collaborators: CopyCollaborators) {
    const { clock } = collaborators
    this.#name = name
    this.#folder = folder
    this.#with = collaborators
    this.#saved = readSaved(folder, clock.wall())
    const store = new BlobStore(folder, collaborators)
    const revisionOf = (id: string) => this.#revisions().find((revision) => revision.id === id)
    const obtainer = new Obtainer(name, { ...collaborators, store, revisionOf })
    this.store = store
    this.obtainer = obtainer
    this.#collector = new BlobCollector(name, { ...collaborators, store, obtainer, saved: () => this.#saved })
    const retryMs = (): number =>
      Math.min(backoffMs(RETRY, this.#failures - 1), this.#isBusy ? BUSY_MS_MAX : Infinity) *
      (0.5 + Math.random() / 2)
    this.#loop = new Loop(
      { retryMs },
      {
        step: (signal) => this.#step(signal),
        watch: (wake) => [store.damages.add(wake)],
        failed: (error) => this.#failed(error),
        timers: clock,
      },
    )
  }

  get current(): Revision | null {
    return this.#saved.current
  }

  report(): Omit<HostReport, 'targets'> {
    return {
      revision: this.current?.id ?? null,
      progress: this.#progress,
      error: this.#error,
      ...(this.#error !== null && { isNowhere: this.#isNowhere }),
    }
  }

  start(): void {
    this.#seen = this.#recorded()
    this.#loop.start()
    this.#collector.start()
  }

  async stop(): Promise<void> {
    await Promise.all([this.#loop.stop(), this.#collector.stop()])
  }

  /** Ends the pause after a failure, because its cause may have gone. */
  retry(): void {
    if (this.#failures > 0) this.#loop.wake()
  }

  /** Looks whether the record names another revision. */
  recordsChanged(): void {
    const recorded = this.#recorded()
    if (recorded === null && this.#with.records.removals.values.has(this.#name))
      this.#collector.within(SHORT_GRACE_MS)
    if (isSame(recorded, this.#seen)) return
    if (recorded?.id !== this.#seen?.id) this.#setError(null)
    this.#seen = recorded
    this.#failures = 0
    this.#supersede()
    this.#loop.wake()
  }

  async #step(signal: AbortSignal): Promise<number> {
    const { records } = this.#with
    await this.store.load()
    if (!isSame(this.#recorded(), this.current)) {
      // While a node replays its log, its records are old ones.
      await records.refresh({ signal }).catch(async (error: unknown) => {
        if (this.current !== null) await this.#copy(this.current, signal)
        throw error
      })
    }
    if (records.sources.unreadable.has(this.#name))
      throw new SourceError('SRC_REFUSED', 'this host cannot read the record of the source; upgrade it')
    const wanted = this.#recorded()
    if (wanted !== null) await this.#copy(wanted, signal)
    else if (this.current !== null) {
      await this.#save(null)
      this.obtainer.forget()
      this.#collector.within(0)
    }
    this.#failures = 0
    this.#setError(null)
    return Infinity
  }

  /** Makes a revision whole and current, unless another one supersedes it. */
  async #copy(wanted: Revision, stopped: AbortSignal): Promise<void> {
    if (isSame(wanted, this.current) && this.obtainer.isWhole(wanted.id)) return
    const { clock } = this.#with
    const abort = new AbortController()
    const source = this.#with.records.sources.values.get(this.#name)
    const isBack = !isSame(wanted, this.current) && hasVanished(this.current, source)
    this.#attempt = { id: wanted.id, begunAt: clock.now(), abort }
    const timer = clock.after(SUPERSEDE_MS + 1, () => this.#supersede())
    const options = {
      signal: AbortSignal.any([stopped, abort.signal]),
      hostsMax: HOSTS_MAX,
      isCurrent: wanted.id === this.current?.id,
      progress: (bytes: number, bytesInAll: number): void => {
        if (this.#attempt?.abort === abort) this.#progress = { bytes, bytesInAll }
      },
    }
    try {
      // A large blob that was found damaged takes the room that its new copy needs.
      if (options.isCurrent) await this.store.removeUnused()
      await this.obtainer.adopt(wanted.id, options, async () => {
        options.signal.throwIfAborted()
        this.#attempt = null
        this.#progress = null
        if (!isSame(wanted, this.current)) await this.#save(wanted, isBack)
      })
      this.#superseded = 0
      // Clients that have failed at a damaged blob can try again.
      if (options.isCurrent) this.#with.changed()
    } catch (error) {
      // The loop has been woken for the newer revision, which may not share this error.
      if (!abort.signal.aborted && (options.isCurrent || this.#recorded()?.id === wanted.id)) throw error
    } finally {
      timer.cancel()
      this.#attempt = null
      this.#progress = null
    }
  }

  /** Gives up the copy that is under way if the record has moved on, and little would be lost. */
  #supersede(): void {
    const attempt = this.#attempt
    const recorded = this.#recorded()
    if (attempt === null || attempt.id === recorded?.id || attempt.abort.signal.aborted) return
    if (attempt.id === this.current?.id && recorded === null) return
    const isTakenBack = recorded === null || recorded.id === this.current?.id
    const { bytes, bytesInAll } = this.#progress ?? { bytes: 0, bytesInAll: 1 }
    const isLong = this.#with.clock.now() - attempt.begunAt >= SUPERSEDE_MS && bytes < bytesInAll / 2
    if (!isTakenBack && !(isLong && this.#superseded < SUPERSEDED_MAX)) return
    this.#superseded += 1
    attempt.abort.abort(new Error('a newer revision has come'))
    this.#loop.wake()
  }

  async #save(current: Revision | null, isBack = true): Promise<void> {
    const { disk, records, clock, changed } = this.#with
    const isRemoved = current === null && records.removals.values.has(this.#name)
    const saved = isRemoved
      ? NOTHING
      : { current, vanishedAt: isBack ? clock.wall() : this.#saved.vanishedAt }
    await disk.write(() => writeSaved(this.#folder, saved))
    this.#saved = saved
    changed()
  }

  #failed(error: unknown): void {
    this.#failures += 1
    this.#isNowhere = error instanceof SourceError && error.code === 'SRC_NOT_FOUND'
    this.#isBusy = error instanceof SourceError && error.code === 'SRC_BUSY'
    if (this.#isBusy) {
      this.#setError(null)
      return
    }
    const text = isConsensusError(error)
      ? 'no leader confirms which revision is the current one'
      : messageOf(error)
    // A missing leader has its own finding.
    if (text !== this.#error && !isConsensusError(error) && (this.#error === null || this.#failures < 3))
      this.#with.log.warn({ source: this.#name, error: text }, 'this host cannot copy a source')
    this.#setError(text)
  }

  #setError(error: string | null): void {
    if (error === this.#error) return
    this.#error = error
    this.#with.changed()
  }

  #revisions(): readonly Revision[] {
    return this.#with.records.sources.values.get(this.#name)?.revisions ?? []
  }

  #recorded(): Revision | null {
    return this.#revisions().at(-1) ?? null
  }
}

function isSame(a: Revision | null, b: Revision | null): boolean {
  return a?.id === b?.id && a?.at === b?.at
}
