/*
 * Containers control the files in a pool, and may replace a folder with a link at any moment. So a path is opened one folder at a
 * time without following links, and is then used through the descriptor of its last folder.
 */

import { constants, type FileHandle, mkdir, open, readlink } from 'node:fs/promises'
import { exists, replaceFile } from '../../../runtime/atomic-file.ts'
import { flush } from '../../helpers/inside/programs.ts'
import { PoolError } from '../errors.ts'

const { O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK } = constants
const TEXT_BYTES_MAX = 128 * 1024

/** A name in an open folder. The name itself may still be a link. */
interface Entry extends AsyncDisposable {
  readonly path: string
}

export function openFolder(path: string): Promise<FileHandle> {
  return open(path, O_DIRECTORY | O_NOFOLLOW)
}

/** Returns a path that leads to an open folder, also for a child process. */
export function pathOfHandle({ fd }: FileHandle): string {
  return `/proc/${process.pid}/fd/${fd}`
}

/** Opens the folder that holds a path of the pool. @throws PoolError with the system's error as its cause */
export async function openEntry(pool: string, path: string, createsFolders: boolean): Promise<Entry> {
  const names = path.split('/').filter((name) => name !== '' && name !== '.')
  if (path.startsWith('/') || names.length === 0 || names.includes('..'))
    throw new PoolError('POOL_FAILED', `${JSON.stringify(path)} is not a path within the pool`)
  // A plain folder must never take the place of a subvolume.
  const isInLive = /^live(-\d+)?$/.test(names[0] ?? '')
  if (names[0] === 'live') names[0] = await readlink(`${pool}/live`)
  if (createsFolders && isInLive && !(await exists(`${pool}/${names[0]}`)))
    throw new PoolError('POOL_FAILED', `the pool has no writable subvolume for "${path}"`)
  let folder = await openFolder(pool)
  for (const name of names.slice(0, -1)) {
    await using parent = folder
    const next = `${pathOfHandle(parent)}/${name}`
    if (createsFolders) await mkdir(next).catch(unlessCode('EEXIST'))
    folder = await openFolder(next).catch((cause) => {
      throw new PoolError(
        'POOL_FAILED',
        `"${name}" in "${path}" is not a folder of the pool (${cause.code}); links are not followed`,
        { cause },
      )
    })
  }
  return { path: `${pathOfHandle(folder)}/${names.at(-1)}`, [Symbol.asyncDispose]: () => folder.close() }
}

export async function existsIn(pool: string, path: string): Promise<boolean> {
  await using entry = await openEntry(pool, path, false).catch(unlessCode('ENOENT', 'ENOTDIR'))
  return entry !== null && (await exists(entry.path))
}

export async function createFolderIn(pool: string, path: string): Promise<void> {
  await using entry = await openEntry(pool, path, true)
  if ((await mkdir(entry.path).catch(unlessCode('EEXIST'))) !== null) await flush(pool)
}

export async function readTextIn(pool: string, path: string): Promise<string | null> {
  await using entry = await openEntry(pool, path, false).catch(unlessCode('ENOENT'))
  // Without O_NONBLOCK, a named pipe would block a thread for ever.
  await using file = entry && (await open(entry.path, O_NOFOLLOW | O_NONBLOCK).catch(unlessCode('ENOENT')))
  if (file === null) return null
  const stats = await file.stat()
  if (!stats.isFile() || stats.size > TEXT_BYTES_MAX)
    throw new PoolError('POOL_FAILED', `"${path}" in the pool is not a small text file`)
  return await file.readFile('utf8')
}

export async function writeTextIn(pool: string, path: string, text: string): Promise<void> {
  await using entry = await openEntry(pool, path, true)
  await replaceFile(entry.path, text)
}

/** For `catch`: returns null if the error or its cause has one of these codes of the system, and throws any other error again. */
export function unlessCode(...codes: readonly string[]): (error: Error) => null {
  return (error) => {
    if (codes.includes(((error.cause ?? error) as NodeJS.ErrnoException).code ?? '')) return null
    throw error
  }
}
