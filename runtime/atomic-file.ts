import { randomBytes } from 'node:crypto'
import { lstat, mkdir, open, readdir, rename, rm, writeFile } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { isRunning } from './is-running.ts'

/** Owner, group and mode of a file. Only root can give a file away; for other users only the mode counts. */
export interface Ownership {
  readonly uid: number
  readonly gid: number
  readonly mode: number
}

interface ReplaceOptions {
  /** Default: this user, with mode 600. */
  readonly ownership?: Ownership | undefined
  /** Creates the folder if it is missing. */
  readonly makeFolder?: boolean
  /** Gets the path of the complete temporary file, and may refuse it by throwing. */
  readonly check?: (temporary: string) => Promise<void>
  /** Takes the place of the rename. */
  readonly move?: (temporary: string, path: string) => Promise<void>
}

type Content = string | Uint8Array | AsyncIterable<Uint8Array>

/** `NAME.PID-RANDOM.tmp`. The random part keeps two containers apart, whose processes may have the same id. */
const TEMPORARY = /^(.+)\.(\d+)-[0-9a-f]{12}\.tmp$/s

/** The last write that this process has begun, by path, until it has ended. */
const lastWrites = new Map<string, Promise<unknown>>()

/**
 * Creates or replaces a file atomically: temporary file, fsync, rename, fsync of the folder. After a crash at any point the file
 * holds either the old content or the new one, and the next write removes the temporary file. Writes of one process to one path
 * take effect in the order of their calls; between processes the last rename wins. Resolves with the size in bytes.
 * @throws what the content, `check` or the file system throws, and leaves no temporary file
 */
export function replaceFile(path: string, content: Content, options: ReplaceOptions = {}): Promise<number> {
  const key = resolve(path)
  const run = (): Promise<number> => replace(path, content, options)
  const write: Promise<number> = (lastWrites.get(key)?.then(run, run) ?? run()).finally(() => {
    if (lastWrites.get(key) === write) lastWrites.delete(key)
  })
  lastWrites.set(key, write)
  return write
}

/** The name of the file that a temporary file was to become; null for any other name. */
export function targetOf(name: string): string | null {
  return TEMPORARY.exec(name)?.[1] ?? null
}

/** Makes the content of a file durable, or the names in a folder. */
export async function syncPath(path: string): Promise<void> {
  const handle = await open(path, 'r')
  await handle.sync().finally(() => handle.close())
}

/** True if there is anything at this path. */
export async function exists(path: string): Promise<boolean> {
  try {
    await lstat(path)
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false
    throw error
  }
}

async function replace(path: string, content: Content, options: ReplaceOptions): Promise<number> {
  if (options.makeFolder) await mkdir(dirname(path), { recursive: true })
  await removeLeftovers(path)
  const temporary = `${path}.${process.pid}-${randomBytes(6).toString('hex')}.tmp`
  try {
    const bytes = await create(temporary, content, options.ownership)
    await options.check?.(temporary)
    await (options.move ?? rename)(temporary, path)
    // Windows cannot sync a folder.
    if (process.platform !== 'win32') await syncPath(dirname(path))
    return bytes
  } catch (error) {
    await discard(temporary)
    throw error
  }
}

async function create(path: string, content: Content, ownership: Ownership | undefined): Promise<number> {
  // `wx` follows no link that lies in wait for root in the folder of another user.
  const file = await open(path, 'wx', 0o600)
  try {
    if (ownership !== undefined) {
      if (process.getuid?.() === 0) await file.chown(ownership.uid, ownership.gid)
      await file.chmod(ownership.mode)
    }
    await writeFile(file, content)
    await file.sync()
    return (await file.stat()).size
  } finally {
    await file.close()
  }
}

/** Removes what killed writers of this path have left. A file with our own id is from an earlier process, since our writes queue. */
async function removeLeftovers(path: string): Promise<void> {
  for (const name of await readdir(dirname(path)).catch(() => [])) {
    const [, target, pid] = TEMPORARY.exec(name) ?? []
    if (target === basename(path) && (Number(pid) === process.pid || !isRunning(Number(pid))))
      await discard(join(dirname(path), name))
  }
}

/** A file that cannot be removed must neither fail a write nor hide why one has failed. */
function discard(path: string): Promise<void> {
  return rm(path, { force: true }).catch(() => {})
}
