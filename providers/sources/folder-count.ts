import type { SourceEntry } from './entry.ts'
import { SourceError } from './errors.ts'

export const FOLDERS_MAX = 200_000

/**
 * Bounds the folders that a new revision makes each host create. Most of them have no entry, and one path of 1,024 bytes can imply
 * 500. Reading a manifest does not check this bound, because a revision that an earlier release has stored must still open.
 */
export class FolderCount {
  readonly #paths = new Set<string>()

  /** Counts the folders above an entry, and the entry if it is a folder. @throws SourceError `SRC_REFUSED` if they are too many */
  add({ kind, path }: SourceEntry): void {
    let end = kind === 'folder' ? path.length : path.lastIndexOf('/')
    for (; end > 0 && !this.#paths.has(path.slice(0, end)); end = path.lastIndexOf('/', end - 1))
      this.#paths.add(path.slice(0, end))
    if (this.#paths.size > FOLDERS_MAX)
      throw new SourceError(
        'SRC_REFUSED',
        `it has more than ${FOLDERS_MAX} folders, the most that a source may hold`,
      )
  }
}
