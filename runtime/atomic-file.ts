import { lstat, open, rename, rm } from 'node:fs/promises'
import { dirname } from 'node:path'

/** Suffix of a file while it is being written. */
export const UNFINISHED_SUFFIX = '.tmp'

/** True if there is anything at this path. */
export async function exists(path: string): Promise<boolean> {
  try {
    await lstat(path)
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false
    throw error
  }
}

/**
 * Writes a file so that either all of it is on the disk or nothing: it writes `<path>.tmp`, syncs it and renames it. Only the
 * owner can read it. Resolves with its size in bytes. `check` gets the unfinished file before it is renamed.
 * @throws what the source, `check` or the file system throws, and leaves nothing
 */
export async function writeDurably(
  path: string,
  source: AsyncIterable<Uint8Array>,
  check?: (unfinished: string) => Promise<void>,
): Promise<number> {
  const unfinished = `${path}${UNFINISHED_SUFFIX}`
  await rm(unfinished, { force: true })
  let bytes = 0
  try {
    const file = await open(unfinished, 'wx', 0o600)
    try {
      for await (const chunk of source) {
        await file.appendFile(chunk)
        bytes += chunk.length
      }
      await file.sync()
    } finally {
      await file.close()
    }
    await check?.(unfinished)
    await rename(unfinished, path)
  } catch (error) {
    await rm(unfinished, { force: true }).catch(() => {
      // The first error is the one to report.
    })
    throw error
  }
  await syncDirectory(dirname(path))
  return bytes
}

/** Makes the new name durable. */
async function syncDirectory(path: string): Promise<void> {
  const directory = await open(path, 'r')
  try {
    await directory.sync()
  } finally {
    await directory.close()
  }
}
