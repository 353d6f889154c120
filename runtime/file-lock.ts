import { lstat, writeFile } from 'node:fs/promises'

const SQLITE_BUSY = 5

/** An exclusive lock on a file. The kernel ends it with the process, and it holds between containers. */
export class FileLock {
  #held: { readonly inode: number; close(): void } | null = null

  /**
   * Takes the lock unless it has it on the file that is at `path` now. False if another has it.
   * @throws what the file system throws, or an error with the code `ERR_SQLITE_ERROR`
   */
  async take(path: string): Promise<boolean> {
    const found = await lstat(path).catch(() => null)
    if (found !== null && found.ino === this.#held?.inode) return true
    this.release()
    if (found?.isFile() === false) throw new Error(`${JSON.stringify(path)} is no file; remove it`)
    // Whoever can read the file can keep it locked.
    if (found === null) await writeFile(path, '', { flag: 'a', mode: 0o600 })
    // Node offers such a lock only through SQLite.
    const { DatabaseSync } = await import('node:sqlite')
    const file = new DatabaseSync(path)
    try {
      file.exec('PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE')
      this.#held = { inode: (await lstat(path)).ino, close: () => file.close() }
      return true
    } catch (error) {
      file.close()
      if ((error as { errcode?: number }).errcode === SQLITE_BUSY) return false
      throw error
    }
  }

  release(): void {
    this.#held?.close()
    this.#held = null
  }
}
