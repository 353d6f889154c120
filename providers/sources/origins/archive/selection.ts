import { setImmediate as nextTurn } from 'node:timers/promises'
import { checkPath, quoted, refuse } from '../../entry.ts'
import { ENTRIES_MAX } from '../../manifest.ts'
import type { TreeBuilder } from '../fetcher.ts'

/** One archive to unpack. */
export interface UnpackTask {
  /** What errors call it. */
  readonly name: string
  /** The folder that becomes the top of the tree; null for all. A first name `*` stands for the only folder of the archive. */
  readonly path: string | null
  readonly tree: TreeBuilder
  /** Where a zip lies while it is read. */
  readonly folder: string
  /** For all entries together, also those outside `path`. */
  readonly bytesMax: number
  readonly signal: AbortSignal
}

/** Folders are entries too, and do not count as files. */
const ARCHIVE_ENTRIES_MAX = 2 * ENTRIES_MAX

const ENTRIES_AT_ONCE = 32
const TOPS_SHOWN = 5
/** What macOS puts beside the folder that it packs. */
const BESIDE_FOLDER = /^(\._.*|\.DS_Store)$/

/** Counts the entries of an archive, and says where in the tree each belongs. All methods throw SourceError `SRC_REFUSED`. */
export class ArchiveSelection {
  readonly #task: UnpackTask
  readonly #wanted: readonly string[]
  readonly #tops = new Set<string>()
  #entries = 0
  #bytes = 0
  #hasFile = false

  constructor(task: UnpackTask) {
    this.#task = task
    this.#wanted = namesOf(task.path ?? '')
  }

  /** Counts an entry by the size that it declares, so that a bomb is refused before it is decompressed. */
  async count(written: string, bytes: number): Promise<void> {
    const { name, bytesMax, signal } = this.#task
    this.#entries += 1
    this.#bytes += bytes
    if (this.#entries > ARCHIVE_ENTRIES_MAX) refuse(name, `has more than ${ARCHIVE_ENTRIES_MAX} entries`)
    if (this.#bytes > bytesMax)
      refuse(
        written,
        `takes ${quoted(name)} beyond ${bytesMax / 2 ** 20} MiB; the setting files.size_max_mb allows more`,
      )
    if (this.#entries % ENTRIES_AT_ONCE === 0) await nextTurn()
    signal.throwIfAborted()
  }

  /** The path in the tree of an entry; null if it is left out. One that leads out of the archive is refused in any case. */
  place(written: string, isFolder: boolean): string | null {
    const names = namesOf(written)
    if (written.startsWith('/') || names.includes('..')) refuse(written, 'leads out of the folder')
    const [top] = names
    if (top === undefined) return isFolder ? null : refuse(written, 'is no valid name of a file')
    if (top === '__MACOSX') return null
    const wanted = this.#wanted
    if (wanted.length > 0 && names.length === 1 && BESIDE_FOLDER.test(top)) return null
    if (this.#tops.size <= TOPS_SHOWN) this.#tops.add(top)
    if (wanted[0] === '*' && (this.#tops.size > 1 || (names.length === 1 && !isFolder)))
      refuse(
        this.#task.name,
        `does not have one folder at its top, which "*" would stand for, but ${this.#shownTops()}`,
      )
    const isInside = wanted.every((name, i) => name === names[i] || (i === 0 && name === '*'))
    if (!isInside || names.length === wanted.length) return null
    const path = names.slice(wanted.length).join('/')
    checkPath(path)
    this.#hasFile ||= !isFolder
    return path
  }

  /** Refuses an archive that has given no file: a mistake must not empty the folders of all hosts. */
  end(): void {
    const { name, path } = this.#task
    if (this.#hasFile) return
    if (path === null || this.#tops.size === 0) refuse(name, 'is an archive without a file')
    refuse(name, `has no file in a folder ${quoted(path)}; at its top it has ${this.#shownTops()}`)
  }

  #shownTops(): string {
    const shown = [...this.#tops].slice(0, TOPS_SHOWN).map(quoted).join(', ')
    return this.#tops.size > TOPS_SHOWN ? `${shown} and more` : shown
  }
}

function namesOf(path: string): readonly string[] {
  return path.split('/').filter((name) => name !== '' && name !== '.')
}
