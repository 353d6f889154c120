import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { syncPath } from '../../../runtime/atomic-file.ts'

/** Up to so many paths are synced one by one, which does not wait for what other programs have written. */
const SINGLE_SYNCS_MAX = 32
/** More would hold up the fsync of other programs on this disk, such as that of Raft. */
const BYTES_MAX = 32 * 2 ** 20

/** The files and folders below one folder that a power cut could still lose. */
export class UnsyncedPaths {
  readonly #folder: string
  readonly #paths = new Set<string>()
  #bytes = 0

  constructor(folder: string) {
    this.#folder = folder
  }

  /** Whether so much was written that it is time to `sync`. */
  get isDue(): boolean {
    return this.#bytes >= BYTES_MAX
  }

  /** Notes that a file or a folder was changed. */
  add(path: string, bytes = 0): void {
    this.#paths.add(path)
    this.#bytes += bytes
  }

  /** Notes that a folder was removed, so that nothing opens what takes its place. */
  delete(path: string): void {
    this.#paths.delete(path)
  }

  /** Makes all of them durable. */
  async sync(signal: AbortSignal): Promise<void> {
    if (this.#paths.size <= SINGLE_SYNCS_MAX || !(await this.#syncFileSystem(signal))) {
      for (const path of this.#paths) {
        signal.throwIfAborted()
        await syncPath(path)
      }
    }
    this.#paths.clear()
    this.#bytes = 0
  }

  /** Node has no syncfs. If the program is missing or fails, the single calls either do the job or name the error. */
  #syncFileSystem(signal: AbortSignal): Promise<boolean> {
    return promisify(execFile)('sync', ['-f', this.#folder], { signal }).then(
      () => true,
      () => false,
    )
  }
}
