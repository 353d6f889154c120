import { isDeepStrictEqual } from 'node:util'
import { SourceError } from '../../../../providers/sources/errors.ts'
import type { TargetReport } from '../../../../providers/sources/source.ts'
import type { Clock } from '../../../../runtime/clock.ts'
import { Listeners } from '../../../../runtime/listeners.ts'
import { compareText } from '../../../../runtime/text.ts'

/** A `files sync` that has not reported for so long counts as stopped. */
export const SILENCE_MS_MAX = 60_000
/** A folder whose `files sync` has stopped is shown for so long. */
export const STOPPED_SHOWN_MS = 24 * 3_600_000
/** Of one source on one host, not counting the agent's own. */
export const TARGETS_MAX = 16
const IS_SILENT = 'its sync has ended without a word, or hangs'

interface Known {
  readonly report: TargetReport
  /** From then on nothing follows the source there. Null for a folder of the agent itself. */
  readonly stopsAtMs: number | null
}

/** The folders of this host that follow a source. They are known only in memory, so they need no quorum. */
export class Targets {
  readonly #clock: Pick<Clock, 'now'>
  /** By source, and then by folder. */
  readonly #known = new Map<string, Map<string, Known>>()
  readonly #listeners = new Listeners()

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock
  }

  /** Sorted by folder. */
  of(source: string): readonly TargetReport[] {
    return [...this.#foldersOf(source).values()]
      .map((known) => this.#shown(known))
      .sort((a, b) => compareText(a.folder, b.folder))
  }

  /** Sets the report of a folder that the agent writes. It stays until `remove`. */
  set(source: string, report: TargetReport): void {
    this.#put(source, { report, stopsAtMs: null })
  }

  remove(source: string, folder: string): void {
    if (this.#known.get(source)?.delete(folder)) this.#listeners.notify()
  }

  /** Takes the report of a client. @throws SourceError `SRC_REFUSED` beyond `TARGETS_MAX`, or for a folder of the agent */
  hear(source: string, report: TargetReport, hasStopped: boolean): void {
    const folders = this.#foldersOf(source)
    this.#refuseOwn(source, report.folder)
    const clients = [...folders.values()].filter(({ stopsAtMs }) => stopsAtMs !== null)
    if (!folders.has(report.folder) && clients.length >= TARGETS_MAX) {
      const stopped = clients.find((known) => this.#hasStopped(known))
      if (stopped === undefined)
        throw new SourceError('SRC_REFUSED', `a host shows at most ${TARGETS_MAX} folders of one source`)
      folders.delete(stopped.report.folder)
    }
    const nowMs = this.#clock.now()
    if (hasStopped)
      this.#put(source, { report: { ...report, error: null, sync: 'stopped' }, stopsAtMs: nowMs })
    else this.#put(source, { report, stopsAtMs: nowMs + SILENCE_MS_MAX })
  }

  /** Drops the report of a client. @throws SourceError `SRC_NOT_FOUND`, or `SRC_REFUSED` for a folder of the agent */
  forget(source: string, folder: string): void {
    if (!this.#foldersOf(source).has(folder))
      throw new SourceError(
        'SRC_NOT_FOUND',
        `this host shows no such folder; see \`constellation files ${source}\``,
      )
    this.#refuseOwn(source, folder)
    this.remove(source, folder)
  }

  /** Drops what clients have said about sources that are gone. */
  keepOnly(exists: (source: string) => boolean): void {
    for (const [source, folders] of this.#known) {
      if (exists(source)) continue
      for (const [folder, { stopsAtMs }] of folders) if (stopsAtMs !== null) folders.delete(folder)
      if (folders.size === 0) this.#known.delete(source)
    }
  }

  /** Calls `listener` when a report has changed, but not when one expires. Returns the function that ends the subscription. */
  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener)
  }

  #put(source: string, known: Known): void {
    const before = this.of(source)
    this.#known.set(source, this.#foldersOf(source).set(known.report.folder, known))
    if (!isDeepStrictEqual(before, this.of(source))) this.#listeners.notify()
  }

  #foldersOf(source: string): Map<string, Known> {
    const folders = this.#known.get(source) ?? new Map<string, Known>()
    for (const [folder, { stopsAtMs }] of folders)
      if (stopsAtMs !== null && this.#clock.now() >= stopsAtMs + STOPPED_SHOWN_MS) folders.delete(folder)
    return folders
  }

  #shown(known: Known): TargetReport {
    const { report } = known
    return report.sync === undefined && this.#hasStopped(known)
      ? { ...report, error: IS_SILENT, sync: 'silent' }
      : report
  }

  #hasStopped({ stopsAtMs }: Known): boolean {
    return stopsAtMs !== null && this.#clock.now() >= stopsAtMs
  }

  #refuseOwn(source: string, folder: string): void {
    if (this.#known.get(source)?.get(folder)?.stopsAtMs === null)
      throw new SourceError('SRC_REFUSED', 'the agent writes that folder itself')
  }
}
