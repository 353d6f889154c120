import type { Stats } from 'node:fs'
import { chmod, lchown, lstat, readdir, rename } from 'node:fs/promises'
import { mountRows } from './mount-table.ts'
import { readOrEmpty } from './read.ts'

/** Tells whether a running container mounts this file alone. */
export type IsBound = (path: Buffer) => Promise<boolean>

/**
 * Moves a file or folder to a path on the same file system, as `cp -r` would copy it there: folders are merged, and each file is replaced
 * in one step. It follows no link, and changes nothing if a folder would replace a file or the reverse, or if a mount is in the way.
 * @param takesOwners each entry gets the owner of the entry that it replaces, or else that of its new folder
 * @throws Error
 */
export async function mergeFiles(
  from: string,
  to: string,
  takesOwners: boolean,
  isBound: IsBound,
): Promise<void> {
  const moves: Move[] = []
  const rows = mountRows(readOrEmpty('/proc/self/mountinfo'))
  const foreign = rows.flatMap(([, , , , point]) => (point && !from.startsWith(`${point}/`) ? point : []))
  const planning = { moves, isBound, mountPoints: new Set(foreign) }
  await plan(Buffer.from(from), Buffer.from(to), await lstat(to.replace(/\/[^/]*$/, '/')), planning)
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

interface Planning {
  readonly moves: Move[]
  readonly isBound: IsBound
  /** No rename reaches into these. */
  readonly mountPoints: ReadonlySet<string>
}

/** Thrown before any change, if an entry cannot be replaced. Its message follows the path. */
export class MergeConflict extends Error {
  readonly path: string
  /** The entry can be replaced once a container has stopped. */
  readonly isBound: boolean

  constructor(path: string, why: string, isBound = false) {
    super(why)
    this.path = path
    this.isBound = isBound
  }
}

async function plan(source: Buffer, target: Buffer, folder: Stats, planning: Planning): Promise<void> {
  const old = await lstat(target).catch((error) => (error.code === 'ENOENT' ? null : Promise.reject(error)))
  const isFolder = (await lstat(source)).isDirectory()
  const refuse = (why: string): never => {
    throw new MergeConflict(`${target}`, why)
  }
  if (old !== null && old.isDirectory() !== isFolder)
    refuse(
      isFolder ? 'is not a folder, and its replacement is one' : 'is a folder, and its replacement is not',
    )
  if (old !== null && planning.mountPoints.has(`${target}`))
    refuse(
      isFolder
        ? 'has another file system mounted on it (copy that part by itself)'
        : 'is a mount point, and cannot be replaced',
    )
  if (old?.isFile() && (await planning.isBound(target)))
    throw new MergeConflict(
      `${target}`,
      'is mounted alone by a running container, which would never see the new file',
      true,
    )
  if (old === null || !isFolder) planning.moves.push({ source, target, owner: old ?? folder })
  else
    for (const name of await readdir(source, 'buffer'))
      await plan(below(source, name), below(target, name), old, planning)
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
