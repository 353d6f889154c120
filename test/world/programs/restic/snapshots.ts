import type { Inode } from '../../kernel/file-system.ts'
import type { Blobs } from './blobs.ts'
import { complaintOf, type Run, warn } from './run.ts'

/** A snapshot, as `snapshots --json` prints it. Its file has all but the ids. */
export interface Snapshot {
  readonly id: string
  readonly short_id: string
  readonly time: string
  readonly hostname: string
  readonly tags?: readonly string[]
  /** The id of the one blob that lists all its nodes, each folder before its entries. */
  readonly tree: string
}

/** A file, folder or link in a snapshot. */
export interface TreeNode
  extends Pick<Inode, 'kind' | 'mode' | 'uid' | 'gid' | 'size' | 'target' | 'attributes'> {
  readonly path: string
  readonly modifiedMs: number
  readonly changedMs: number
  /** The same for all hard links of a file. */
  readonly inode: string
  /** The ids of its blobs. */
  readonly content: readonly string[]
}

/** Returns the snapshots that have all tags of `--tag`, the oldest first. One that cannot be read is only a warning. */
export async function snapshotsOf(run: Run): Promise<Snapshot[]> {
  const wanted = run.flags.tag?.[0]?.split(',') ?? []
  const snapshots: Snapshot[] = []
  for (const { name } of await run.repository.list('snapshots'))
    await loadSnapshot(run, name).then(
      (each) => wanted.every((tag) => each.tags?.includes(tag)) && snapshots.push(each),
      (error) => warn(run.process, `could not load snapshot ${name.slice(0, 8)}: ${complaintOf(error)}`),
    )
  return snapshots.sort((a, b) => a.time.localeCompare(b.time))
}

/** Finds a snapshot by the beginning of its id, or by the word `latest`. Returns restic's words if there is none. @throws Failure */
export async function findSnapshot(run: Run, word: string): Promise<Snapshot | string> {
  if (word === 'latest') return (await snapshotsOf(run)).at(-1) ?? 'no snapshot matched given filter'
  const file = (await run.repository.list('snapshots')).find(({ name }) => name.startsWith(word))
  return file === undefined ? `no matching ID found for prefix "${word}"` : await loadSnapshot(run, file.name)
}

/** Finds snapshots for a command that only warns about those that it cannot find or read. */
export async function findSnapshots(run: Run, words: readonly string[]): Promise<Snapshot[]> {
  const snapshots: Snapshot[] = []
  for (const word of words) {
    const found = await findSnapshot(run, word).catch(complaintOf)
    if (typeof found === 'string') warn(run.process, `Ignoring "${word}": ${found}`)
    else snapshots.push(found)
  }
  return snapshots
}

/** Reads one snapshot by its whole id. @throws Failure */
export async function loadSnapshot({ repository }: Run, id: string): Promise<Snapshot> {
  return { ...(await repository.loadJson<Snapshot>('snapshots', id)), id, short_id: id.slice(0, 8) }
}

/** Reads the nodes of a snapshot. @throws Failure */
export async function nodesOf(blobs: Blobs, { tree }: Snapshot): Promise<readonly TreeNode[]> {
  return JSON.parse((await blobs.read(tree)).toString())
}
