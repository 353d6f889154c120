import type { Stats } from 'node:fs'
import type { SourceEntry } from '../entry.ts'
import type { TargetReport } from '../source.ts'
import { ABSENT, pace, type ReleaseFileSystem, unless } from './disk.ts'
import { modeOf, type WrittenTree } from './release.ts'

/** An entry that is not on the disk as it was written. */
export interface AlteredEntry {
  readonly entry: SourceEntry
  /** What is in its place. */
  readonly found: Stats | null
}

const PATHS_SHOWN_MAX = 5
const UNREACHABLE = [...ABSENT, 'EACCES', 'ELOOP']

/**
 * The entries of a tree whose kind, size, mtime, mode or owner is not what was written. It reads no file. The ctime would tell more,
 * but every new hard link changes it.
 */
export async function alteredIn(
  disk: ReleaseFileSystem,
  folder: string,
  { manifest, mtimes }: WrittenTree,
  signal: AbortSignal,
): Promise<AlteredEntry[]> {
  const uid = process.geteuid?.()
  const altered: AlteredEntry[] = []
  for (const [page, { entries }] of manifest.pages.entries()) {
    await pace(signal)
    for (const [i, entry] of entries.entries()) {
      const path = `${folder}/${entry.path}`
      const found = await unless(UNREACHABLE, () => disk.lstat(path))
      const isIntact =
        entry.kind === 'file'
          ? found?.isFile() &&
            found.size === entry.bytes &&
            found.mtimeMs === (mtimes[page]?.[i] ?? 0) * 1000 &&
            (found.mode & 0o7777) === modeOf(entry) &&
            found.uid === uid
          : entry.kind === 'link'
            ? found?.isSymbolicLink() && (await disk.readlink(path)) === entry.target
            : found?.isDirectory()
      if (!isIntact) altered.push({ entry, found })
    }
  }
  return altered
}

/** What was edited, deleted or added by hand in the folder of a tree; null if nothing. An added folder counts once. */
export async function driftIn(
  disk: ReleaseFileSystem,
  folder: string,
  tree: WrittenTree,
  signal: AbortSignal,
): Promise<TargetReport['drift']> {
  const paths = new Set((await alteredIn(disk, folder, tree, signal)).map(({ entry }) => entry.path))
  const folders = new Set([''])
  const others = new Set<string>()
  for (const { entries } of tree.manifest.pages) {
    await pace(signal)
    for (const { kind, path } of entries) {
      ;(kind === 'folder' ? folders : others).add(path)
      for (let above = parentOf(path); !folders.has(above); above = parentOf(above)) folders.add(above)
    }
  }
  const unread = ['']
  for (let at = unread.pop(); at !== undefined; at = unread.pop()) {
    await pace(signal)
    const list = () => disk.readdir(`${folder}/${at}`, { withFileTypes: true, encoding: 'buffer' })
    for (const child of (await unless(UNREACHABLE, list)) ?? []) {
      const path = at === '' ? child.name.toString() : `${at}/${child.name}`
      if (folders.has(path) && child.isDirectory()) unread.push(path)
      else if (!others.has(path)) paths.add(path)
    }
  }
  return paths.size === 0 ? null : { count: paths.size, paths: [...paths.values().take(PATHS_SHOWN_MAX)] }
}

/** The folder of a path of a manifest; empty at the top. */
export function parentOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf('/')))
}
