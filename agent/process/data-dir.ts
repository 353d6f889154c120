import { access, constants, mkdir, stat } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'

/** The data directory cannot be used. The message names it and the setting. */
class DataDirError extends Error {
  readonly code = 'CST_DATA_DIR'

  constructor(path: string, why: string, options?: { cause: unknown }) {
    super(`cannot keep data in ${path}: ${why}; choose another with --data-dir or data_dir`, options)
    this.name = 'DataDirError'
  }
}

/**
 * Creates the data directory and its folders, readable by this user only, and checks that it can be written. Creates one
 * level at a time, because Node's recursive `mkdir` never returns on file systems that allow no new directories (`/proc`).
 * @throws DataDirError
 */
export async function prepareDataDir(dataDir: string): Promise<void> {
  const path = resolve(dataDir)
  try {
    await makeDirectory(path)
    await makeDirectory(join(path, 'raft'))
    await access(path, constants.R_OK | constants.W_OK | constants.X_OK)
  } catch (error) {
    throw new DataDirError(path, (error as Error).message, { cause: error })
  }
}

/** Creates a directory with mode 700, and the missing ones above it. @throws Error if that fails or a file is in the way */
export async function makeDirectory(path: string): Promise<void> {
  const found = await stat(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null
    throw error
  })
  if (found?.isDirectory()) return
  if (found !== null) throw new Error(`${path} is not a directory`)
  if (dirname(path) !== path) await makeDirectory(dirname(path))
  await mkdir(path, { mode: 0o700 }).catch(async (error: NodeJS.ErrnoException) => {
    // Another process may have made it meanwhile.
    if (error.code !== 'EEXIST' || !(await stat(path)).isDirectory()) throw error
  })
}
