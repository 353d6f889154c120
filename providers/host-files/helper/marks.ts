/* Reads and writes the marks of a project while a move keeps a helper ready. `MarkFolders` does the same through Docker at all other times. */

import { chown, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { resolveOnHost } from '../../helpers/inside/host-paths.ts'
import { FORMER_PREFIX, MARK_BYTES_MAX } from '../mark-format.ts'
import { statIfThere, syncFolder, unlessMissing } from './host-files.ts'

/** Returns the name and the text of each file in a project's folder of marks; none if the folder is missing. */
export async function readMarkFiles(folder: string): Promise<[string, string][]> {
  const resolved = await resolveOnHost(folder)
  const files: [string, string][] = []
  for (const name of (await readdir(resolved).catch(unlessMissing)) ?? []) {
    const path = join(resolved, name)
    const stats = await statIfThere(path)
    const isMark = stats?.isFile() && stats.size <= MARK_BYTES_MAX
    const text = isMark ? await readFile(path, 'utf8').catch(unlessMissing) : null
    if (text !== null) files.push([name, text])
  }
  return files
}

/** Replaces a mark in an existing folder. It is on the disk at the end, and whole at every moment. */
export async function replaceMarkFile(folder: string, name: string, text: string): Promise<void> {
  const resolved = await resolveOnHost(folder)
  // No release takes a file with this prefix for a mark, so one that a crash leaves behind does no harm.
  const next = join(resolved, `${FORMER_PREFIX}${name}.next`)
  const { uid, gid } = await stat(resolved)
  try {
    await writeFile(next, text, { mode: 0o644, flush: true })
    // With userns-remap, Docker's archive API can read only the files of the users that it maps.
    await chown(next, uid, gid)
    await rename(next, join(resolved, name))
  } finally {
    await rm(next, { force: true })
  }
  await syncFolder(resolved)
}

/** Deletes files from a project's folder of marks, in the given order. Missing ones are no error. */
export async function deleteMarkFiles(folder: string, names: readonly string[]): Promise<void> {
  const resolved = await resolveOnHost(folder)
  for (const name of names) await rm(join(resolved, name), { force: true })
}
