import type { Stats } from 'node:fs'
import { chmod, lchown, lstat, readdir, rename } from 'node:fs/promises'

/**
 * Moves a file or folder to a path on the same file system, as `cp -r` would copy it there: folders are merged, and each file is replaced
 * in one step. It follows no link, and changes nothing if a folder would replace a file or the reverse.
 * @param takesOwners each entry gets the owner of the entry that it replaces, or else that of its new folder
 * @throws Error
 */
export async function mergeFiles(from: string, to: string, takesOwners: boolean): Promise<void> {
  const moves: Move[] = []
  await plan(Buffer.from(from), Buffer.from(to), await lstat(to.replace(/\/[^/]*$/, '/')), moves)
  for (const { source, target, owner } of moves) {
    if (takesOwners) await giveTo(source, owner)
    await rename(source, target)
  }
}

interface Move {
  readonly source: Buffer
  readonly target: Buffer
  readonly owner: Stats
}

/** Thrown before any change, if only one of two entries is a folder. */
export class MergeConflict extends Error {
  readonly path: string

  constructor(path: string, isFolder: boolean) {
    super(
      `is ${isFolder ? 'a folder, and its replacement is not' : 'not a folder, and its replacement is one'}`,
    )
    this.path = path
  }
}

async function plan(source: Buffer, target: Buffer, folder: Stats, moves: Move[]): Promise<void> {
  const old = await lstat(target).catch((error) => (error.code === 'ENOENT' ? null : Promise.reject(error)))
  const isFolder = (await lstat(source)).isDirectory()
  if (old !== null && old.isDirectory() !== isFolder) throw new MergeConflict(`${target}`, old.isDirectory())
  if (old === null || !isFolder) moves.push({ source, target, owner: old ?? folder })
  else
    for (const name of await readdir(source, 'buffer'))
      await plan(below(source, name), below(target, name), old, moves)
}

async function giveTo(path: Buffer, owner: Stats): Promise<void> {
  const stats = await lstat(path)
  if (stats.uid !== owner.uid || stats.gid !== owner.gid) await lchown(path, owner.uid, owner.gid)
  // A program must not run with the rights of an owner who has not made it.
  if (stats.isFile() && stats.mode & 0o6000) await chmod(path, stats.mode & 0o777)
  if (stats.isDirectory())
    for (const name of await readdir(path, 'buffer')) await giveTo(below(path, name), owner)
}

/** Names need not be UTF-8. */
function below(folder: Buffer, name: Buffer): Buffer {
  return Buffer.concat([folder, Buffer.from('/'), name])
}
