import { chmod, lstat, mkdir, readlink, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { replaceFile, syncPath } from '../../../runtime/atomic-file.ts'
import { FileLock } from '../../../runtime/file-lock.ts'
import { readIfThere } from '../../../runtime/read.ts'
import { quoted } from '../entry.ts'
import { SourceError } from '../errors.ts'
import { ABSENT, unless } from './disk.ts'
import { RELEASE_NAME } from './release.ts'

/** Where things lie in a target folder. */
export interface TargetLayout {
  readonly folder: string
  readonly current: string
  readonly releases: string
  /** Closed to other users. It holds all that follows, the lock and the name of the source. */
  readonly state: string
  /** One file for each release. Its mtime tells when the release was last current. */
  readonly records: string
  /** Drafts, and releases that are being removed. */
  readonly work: string
}

export function layoutOf(folder: string): TargetLayout {
  const state = join(folder, '.constellation')
  const [current, releases] = [join(folder, 'current'), join(folder, 'releases')]
  return { folder, current, releases, state, records: join(state, 'records'), work: join(state, 'work') }
}

/** The name of the release that `current` points to. @throws SourceError `SRC_REFUSED` if it is anything but such a link */
export async function readCurrent({ current }: TargetLayout): Promise<string | null> {
  const found = await unless(ABSENT, () => lstat(current))
  if (found === null) return null
  const target = found.isSymbolicLink() ? await readlink(current) : null
  const name = /^releases\/([^/]+)\/?$/.exec(target ?? '')?.[1] ?? ''
  if (RELEASE_NAME.test(name)) return name
  const what = target !== null ? `a link to ${quoted(target)}` : found.isDirectory() ? 'a folder' : 'a file'
  throw refused(`${quoted(current)} is ${what} and would be lost; move it away, or choose another folder`)
}

/** The right of this process to write a target folder. */
export class TargetLock {
  readonly #layout: TargetLayout
  readonly #source: string
  readonly #lock = new FileLock()

  constructor(layout: TargetLayout, source: string) {
    this.#layout = layout
    this.#source = source
  }

  /**
   * Makes the folders that are missing, and takes the lock unless it has it. Anything may have been removed by hand since the
   * last call. The mode of a folder that exists is never changed.
   * @throws SourceError `SRC_BUSY` if another process has the lock, `SRC_REFUSED` if the folder is not for this source and user
   */
  async renew(): Promise<void> {
    const { folder, releases, state, records, work } = this.#layout
    await makeWithParents(folder)
    await readCurrent(this.#layout)
    await makeOwn(releases, 0o755)
    for (const path of [state, records, work]) await makeOwn(path, 0o700)
    const marker = join(state, 'source')
    const check = async (): Promise<boolean> => {
      const source = (await readIfThere(marker))?.toString().trim()
      if (source === this.#source) return true
      // A misspelt name, of which nothing was ever written, must not keep the folder.
      if (source === undefined || (await readCurrent(this.#layout)) === null) return false
      throw refused(
        `${quoted(folder)} follows the source ${quoted(source)}; choose another folder, or remove ${quoted(marker)} to hand it over`,
      )
    }
    await check()
    if (!(await this.#lock.take(join(state, 'lock'))))
      throw new SourceError('SRC_BUSY', `another \`files sync\` is writing ${quoted(folder)}; stop it first`)
    if (!(await check())) await replaceFile(marker, `${this.#source}\n`)
  }

  release(): void {
    this.#lock.release()
  }
}

async function makeWithParents(path: string): Promise<void> {
  const found = await unless(ABSENT, () => stat(path))
  if (found?.isDirectory()) return
  if (found !== null) throw refused(`${quoted(path)} is no folder`)
  await makeWithParents(dirname(path))
  await make(path, 0o755)
}

async function makeOwn(path: string, mode: number): Promise<void> {
  if ((await unless(ABSENT, () => lstat(path))) === null) await make(path, mode)
  const found = await lstat(path)
  if (!found.isDirectory())
    throw refused(`${quoted(path)} is a link or a file; move it away, or choose another folder`)
  if (found.uid !== process.geteuid?.())
    throw refused(
      `${quoted(path)} belongs to the user ${found.uid}; run as that user, or choose another folder`,
    )
}

/** The umask has no say. */
async function make(path: string, mode: number): Promise<void> {
  if ((await unless(['EEXIST'], () => mkdir(path, mode))) === null) return
  await chmod(path, mode)
  await syncPath(dirname(path))
}

function refused(message: string): SourceError {
  return new SourceError('SRC_REFUSED', message)
}
