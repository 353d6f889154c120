import { lstat, readdir, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { run } from '../../helpers/inside/programs.ts'
import { PoolError } from '../errors.ts'

export const BTRFS_MAGIC = 0x9123683e
/** The inode number of the top folder of every subvolume. */
const TOP_INODE = 256

interface Subvolume {
  readonly uuid: string
  readonly parentUuid: string
  readonly isReceived: boolean
  /** The last committed transaction that has changed it. */
  readonly generation: number
  readonly createdIn: number
}

export async function isOnBtrfs(path: string): Promise<boolean> {
  return (await statfs(path)).type === BTRFS_MAGIC
}

export async function isSubvolume(path: string): Promise<boolean> {
  return (await lstat(path).catch(() => null))?.ino === TOP_INODE && isOnBtrfs(path)
}

export async function describeSubvolume(path: string): Promise<Subvolume> {
  const shown = await run(['btrfs', 'subvolume', 'show', path])
  const field = (name: string): string => {
    const value = new RegExp(`^\\s+${name}:\\s+(\\S+)`, 'm').exec(shown)?.[1]
    if (value === undefined)
      throw new PoolError('POOL_FAILED', `btrfs does not show the field "${name}" of a subvolume`)
    return value
  }
  return {
    uuid: field('UUID'),
    parentUuid: field('Parent UUID'),
    isReceived: field('Received UUID') !== '-',
    generation: Number(field('Generation')),
    createdIn: Number(field('Gen at creation')),
  }
}

/** Tells whether a flushed subvolume is unchanged since this snapshot of it. Any later write belongs to a later transaction. */
export async function isUnchangedSince(path: string, snapshotPath: string): Promise<boolean> {
  if (!(await isSubvolume(snapshotPath))) return false
  const [live, snapshot] = await Promise.all([describeSubvolume(path), describeSubvolume(snapshotPath)])
  return snapshot.parentUuid === live.uuid && live.generation <= snapshot.createdIn
}

/** @throws PoolError if the subvolume contains another one, which a snapshot would leave out */
export async function refuseNested(path: string): Promise<void> {
  const nested = / path (.*)/.exec(await run(['btrfs', 'subvolume', 'list', '-o', path]))?.[1]
  if (nested === undefined) return
  throw new PoolError(
    'POOL_FAILED',
    `"${nested}" is a btrfs subvolume, which snapshots would leave out; replace it with a plain folder`,
  )
}

/** Deletes a subvolume and those within it. */
export async function deleteSubvolume(path: string): Promise<void> {
  const remove = ['btrfs', 'subvolume', 'delete']
  try {
    await run([...remove, path])
  } catch {
    const nested = ['-mindepth', '1', '-depth', '-type', 'd', '-inum', `${TOP_INODE}`]
    await run(['find', path, ...nested, '-execdir', ...remove, '{}', ';'])
    await run([...remove, path])
  }
}

/** Deletes the subvolumes in a folder. */
export async function deleteSubvolumesIn(folder: string): Promise<void> {
  for (const name of await readdir(folder).catch(() => [])) {
    const path = join(folder, name)
    if (await isSubvolume(path)) await deleteSubvolume(path)
  }
}

/** Makes deletions durable, and wakes the kernel thread that frees their room. */
export async function commitDeletions(path: string): Promise<void> {
  await run(['btrfs', 'filesystem', 'sync', path])
}
