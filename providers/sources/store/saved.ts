import { readFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { parseLike } from '../../../consensus/records/json.ts'
import { replaceFile } from '../../../runtime/atomic-file.ts'
import type { Revision, Source } from '../source.ts'
import { makeFolder } from './disk.ts'

/** What a host remembers of a source beside its blobs. */
export interface SavedCopyState {
  readonly current: Revision | null
  /** When revisions last vanished from the record for no known reason, as by a restore, in Unix ms; 0 if never. */
  readonly vanishedAt: number
}

export const NOTHING: SavedCopyState = { current: null, vanishedAt: 0 }
const FILE = 'current.json'

/** Never throws. A file that cannot be read counts as revisions that have vanished `now`. */
export function readSaved(folder: string, now: number): SavedCopyState {
  try {
    const bytes = readFileSync(join(folder, FILE))
    const saved = parseLike({ vanishedAt: 0 }, bytes) as SavedCopyState | null
    if (
      saved !== null &&
      (saved.current === null || parseLike({ current: { id: '', at: '' } }, bytes) !== null)
    )
      return saved
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return NOTHING
  }
  return { current: null, vanishedAt: now }
}

/** @throws errors of the file system */
export async function writeSaved(folder: string, saved: SavedCopyState): Promise<void> {
  const path = join(folder, FILE)
  if (saved === NOTHING) return rm(path, { force: true })
  await makeFolder(folder)
  await replaceFile(path, JSON.stringify(saved))
}

/** Whether the record has gone, or has gone back to a time before the revision of this host. A rollback does neither. */
export function hasVanished(current: Revision | null, source: Source | undefined): boolean {
  if (current === null || source?.revisions.some(({ id, at }) => id === current.id && at >= current.at))
    return false
  return (source?.revisions.at(-1)?.at ?? '') < current.at
}
