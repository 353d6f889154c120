/* A tree of files as a list, which `rsync` and the streams of btrfs compare and carry. All of it acts as root, and nothing syncs. */

import { basename, dirname } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Inode } from '../../kernel/file-system.ts'
import { fileError } from '../../kernel/system-error.ts'

const BYTES_PER_MS = 100_000
/** A large file grows in steps, so that its pool can grow meanwhile. */
const STEP_BYTES = 2 ** 25

/** All that a copy keeps of a file. */
export interface Entry
  extends Pick<Inode, 'kind' | 'mode' | 'uid' | 'gid' | 'modifiedMs' | 'attributes' | 'target' | 'size'> {
  readonly content: Buffer
  /** The first path of the same inode, if this is a later one. */
  readonly linkedTo: string | null
}

/** Yields each inode of a tree with its path, such as `.` or `./a/b`. A folder comes before its content. */
export function* walk(inode: Inode, path = '.'): Iterable<readonly [string, Inode]> {
  yield [path, inode]
  for (const name of [...inode.entries.keys()].sort())
    yield* walk(inode.entries.get(name) as Inode, `${path}/${name}`)
}

/** Describes a tree by the paths of `walk`. */
export function entriesOf(root: Inode): Map<string, Entry> {
  const firstPaths = new Map<Inode, string>()
  const entries = new Map<string, Entry>()
  for (const [path, inode] of walk(root)) {
    const { kind, mode, uid, gid, modifiedMs, attributes, target, size, content } = inode
    const first = firstPaths.getOrInsert(inode, path)
    const linkedTo = first === path ? null : first
    entries.set(path, { kind, mode, uid, gid, modifiedMs, attributes, target, size, content, linkedTo })
  }
  return entries
}

/** Returns the inode at a path of `walk`, if there is one. */
export function inodeAt(root: Inode, path: string): Inode | undefined {
  const names = path.split('/').slice(1)
  return names.reduce<Inode | undefined>((inode, name) => inode?.entries.get(name), root)
}

/** Gives an inode the mode, the owner, the time and the attributes of an entry. */
export function applyMetadata(inode: Inode, { mode, uid, gid, modifiedMs, attributes }: Entry): void {
  inode.fileSystem.change(inode, { mode, uid, gid, modifiedMs, attributes })
}

/** Removes what is at a path, with all below it. It may be missing. */
export function remove(root: Inode, path: string): void {
  const inode = inodeAt(root, path)
  if (inode === undefined) return
  for (const name of [...inode.entries.keys()]) remove(root, `${path}/${name}`)
  setEntry(root, path, undefined)
}

/** Makes a path equal to an entry, which takes time. A folder keeps its inode and its content. @throws Error `ENOSPC`, `ENOENT` */
export async function put(root: Inode, path: string, entry: Entry): Promise<void> {
  const { kind, mode, target, size, content, linkedTo } = entry
  const { fileSystem } = root
  await sleep(content.length / BYTES_PER_MS)
  const found = inodeAt(root, path)
  if (kind === 'directory' && found?.kind === kind) return applyMetadata(found, entry)
  remove(root, path)
  const twin = linkedTo === null ? undefined : inodeAt(root, linkedTo)
  const inode = twin ?? Object.assign(fileSystem.newInode(kind, mode), { target })
  setEntry(root, path, inode)
  if (twin !== undefined) return
  let fits = content.length === 0 || fileSystem.write(inode, content.length, 0, content)
  while (fits && inode.size < size) {
    await sleep(Math.min(STEP_BYTES, size - inode.size) / BYTES_PER_MS)
    fits = fileSystem.allocate(inode, Math.min(size, inode.size + STEP_BYTES))
  }
  if (!fits) throw fileError('ENOSPC', 'write', path)
  applyMetadata(inode, entry)
}

/** The folder keeps its time, which an earlier `put` may have set. */
function setEntry(root: Inode, path: string, inode: Inode | undefined): void {
  const directory = inodeAt(root, dirname(path))
  if (directory === undefined) throw fileError('ENOENT', 'open', path)
  const { modifiedMs } = directory
  directory.fileSystem.setEntries([directory, basename(path), inode])
  directory.modifiedMs = modifiedMs
}
