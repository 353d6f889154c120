import { constants, type Stats } from 'node:fs'
import { open, readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { decodeText } from '../../runtime/encoding.ts'
import { FILE_BYTES_MAX } from './documents.ts'
import { ServiceFileError } from './errors.ts'

export const FILES_MAX = 1_024
const NAME = /^[^.].*\.(?:ya?ml|json|hcl)$/i

/** A service file in the folder. */
export interface FoundServiceFile {
  readonly path: string
  readonly name: string
  /** Identity, size and time of the last write, which change with the content. Null if they cannot be read. */
  readonly signature: string | null
  /** Time of the last write, on the wall clock, in ms. */
  readonly writtenMs: number
}

/** What a folder holds. */
export interface ServiceFileListing {
  /** Sorted by name. */
  readonly files: readonly FoundServiceFile[]
  /** Number of files beyond the limit, which are ignored. */
  readonly tooMany: number
  /** Changes when another folder takes the place of this one. */
  readonly identity: string
}

/**
 * Lists the service files of a folder: `*.yaml`, `*.yml` and `*.json`, except hidden ones. Follows links. Lists `*.hcl` too, so that
 * somebody who brings the folder of a Consul agent learns which services are missing.
 * @throws the error of the file system when the folder cannot be read
 */
export async function listFolder(directory: string): Promise<ServiceFileListing> {
  const { dev, ino } = await stat(directory)
  const names = (await readdir(directory)).filter((name) => NAME.test(name)).toSorted()
  const files: FoundServiceFile[] = []
  for (const name of names.slice(0, FILES_MAX)) {
    const path = join(directory, name)
    try {
      const stats = await stat(path)
      // Reading a pipe or a device might never end.
      if (stats.isFile()) files.push({ path, name, signature: signatureOf(stats), writtenMs: stats.mtimeMs })
    } catch (error) {
      // The file was deleted in the meantime, or it is a link without a target. Neither is a service file.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') {
        files.push({ path, name, signature: null, writtenMs: 0 })
      }
    }
  }
  return { files, tooMany: Math.max(0, names.length - FILES_MAX), identity: `${dev}:${ino}` }
}

/** The text of a file. @throws ServiceFileError `FIL_UNREADABLE`, `FIL_TOO_LARGE`, `FIL_SYNTAX` for its encoding */
export async function readText(path: string): Promise<string> {
  let bytes: Buffer
  try {
    // Non-blocking, in case the file has been replaced by a pipe.
    const file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK)
    try {
      if ((await file.stat()).size > FILE_BYTES_MAX) {
        throw new ServiceFileError('FIL_TOO_LARGE', `it has more than ${FILE_BYTES_MAX} bytes`)
      }
      bytes = await file.readFile()
    } finally {
      await file.close()
    }
  } catch (cause) {
    if (cause instanceof ServiceFileError) throw cause
    const { code, message } = cause as NodeJS.ErrnoException
    throw new ServiceFileError('FIL_UNREADABLE', `it cannot be read: ${code ?? message}`, { cause })
  }
  try {
    return decodeText(bytes)
  } catch (cause) {
    throw new ServiceFileError('FIL_SYNTAX', (cause as Error).message, { cause })
  }
}

function signatureOf({ dev, ino, size, mtimeMs, ctimeMs }: Stats): string {
  return [dev, ino, size, mtimeMs, ctimeMs].join(':')
}
