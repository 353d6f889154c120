import fs, { type Dirent, type PathLike, type Stats } from 'node:fs'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { promisify } from 'node:util'

type Later<T = void> = T | Promise<T>

/** The calls of the file system that are made once for each file of a release. */
export interface ReleaseFileSystem {
  lstat(path: PathLike): Later<Stats>
  readdir(path: PathLike, options: { withFileTypes: true; encoding: 'buffer' }): Later<Dirent<Buffer>[]>
  readlink(path: string): Later<string>
  mkdir(path: string): Later<unknown>
  chmod(path: PathLike, mode: number): Later
  link(existing: string, path: string): Later
  symlink(target: string, path: string): Later
  unlink(path: PathLike): Later
  rmdir(path: PathLike): Later
  open(path: string, flags: string, mode: number): Later<number>
  /** Writes all of it, behind what was written before. */
  writeFile(fd: number, bytes: Uint8Array): Later
  fchmod(fd: number, mode: number): Later
  futimes(fd: number, accessed: number, modified: number): Later
  close(fd: number): Later
}

const TURN_MS = 10
const turn = { endsAt: 0 }

/** To be awaited between two files. It lets the event loop turn every few milliseconds. @throws the reason of the signal */
export function pace(signal: AbortSignal): Later {
  signal.throwIfAborted()
  if (performance.now() < turn.endsAt) return
  return nextTurn().then(() => {
    turn.endsAt = performance.now() + TURN_MS
  })
}

/** Several times as fast as `THREADED_DISK`, but a slow disk holds up the whole process. */
export const BLOCKING_DISK: ReleaseFileSystem = {
  lstat: (path) => fs.lstatSync(path),
  readdir: fs.readdirSync,
  readlink: (path) => fs.readlinkSync(path),
  mkdir: fs.mkdirSync,
  chmod: fs.chmodSync,
  link: fs.linkSync,
  symlink: fs.symlinkSync,
  unlink: fs.unlinkSync,
  rmdir: fs.rmdirSync,
  open: fs.openSync,
  writeFile: fs.writeFileSync,
  fchmod: fs.fchmodSync,
  futimes: fs.futimesSync,
  close: fs.closeSync,
}

/** Never blocks the event loop. Its callers make one call at a time, so they take one of libuv's threads. */
export const THREADED_DISK: ReleaseFileSystem = {
  lstat: (path) => fs.promises.lstat(path),
  readdir: fs.promises.readdir,
  readlink: (path) => fs.promises.readlink(path),
  mkdir: fs.promises.mkdir,
  chmod: fs.promises.chmod,
  link: fs.promises.link,
  symlink: fs.promises.symlink,
  unlink: fs.promises.unlink,
  rmdir: fs.promises.rmdir,
  open: promisify(fs.open),
  writeFile: promisify(fs.writeFile),
  fchmod: promisify(fs.fchmod),
  futimes: promisify(fs.futimes),
  close: promisify(fs.close),
}

/** The result of a call; null if it fails with one of these codes. */
export async function unless<T>(codes: readonly string[], call: () => Later<T>): Promise<T | null> {
  try {
    return await call()
  } catch (error) {
    if (codes.includes((error as NodeJS.ErrnoException).code ?? '')) return null
    throw error
  }
}

/** The codes which say that nothing is at a path. */
export const ABSENT = ['ENOENT', 'ENOTDIR']

const SLASH = Buffer.from('/')

/** Removes whatever is at `path`, and follows no link. Names are bytes, since one that was added by hand need not be UTF-8. */
export async function removeTree(
  disk: ReleaseFileSystem,
  path: string | Buffer,
  signal: AbortSignal,
): Promise<void> {
  const found = await unless(ABSENT, () => disk.lstat(path))
  if (found === null) return
  if (!found.isDirectory()) return disk.unlink(path)
  // Whoever else may write here could put a link in the place of a folder while this descends.
  if (process.geteuid?.() === 0 && found.uid !== 0) await fs.promises.lchown(path, 0, 0)
  if ((found.mode & 0o722) !== 0o700) await disk.chmod(path, 0o700)
  const prefix = Buffer.concat([Buffer.from(path), SLASH])
  for (const child of await disk.readdir(path, { withFileTypes: true, encoding: 'buffer' })) {
    await pace(signal)
    const below = Buffer.concat([prefix, child.name])
    await (child.isDirectory() ? removeTree(disk, below, signal) : disk.unlink(below))
  }
  await disk.rmdir(path)
}
