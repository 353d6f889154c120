import { opendirSync, readFileSync, readlinkSync, realpathSync, statSync } from 'node:fs'
import { messageOf } from '../../../../runtime/errors.ts'
import { withSlashes } from '../../../../runtime/slash-path.ts'
import { ProjectError } from '../../model/errors.ts'
import { printable, remarkLine } from '../remark.ts'

/** What a path leads to. */
export interface DiskEntry {
  readonly kind: 'file' | 'folder' | 'other'
  readonly bytes: number
  readonly isExecutable: boolean
  /** Its permission bits, where the disk has any. */
  readonly mode?: number
}

/** Where the files of a project are read. Paths are absolute. `where` is the line that names one, for the ProjectError of a failure. */
export interface ProjectDisk {
  /** The folder in which relative paths begin, and which none may leave; null on the caller's own machine. */
  readonly top: string | null
  /** Follows links. Null if nothing is there. */
  stat(file: string, where: string): DiskEntry | null
  /** What lies in a folder, one by one, so that a huge one is not read to its end. A link is no folder here. */
  entries(folder: string, where: string): Iterable<{ readonly name: string; readonly isFolder: boolean }>
  /** Null unless it is a link. */
  linkTarget(file: string): string | null
  /** The path, which must exist, without links. */
  real(file: string): string
  read(file: string, where: string): Promise<Buffer>
}

/** The error for files that cannot be shipped. */
export function refusal(where: string, message: string, remedy: string): ProjectError {
  const remark = { where: printable(where), message: printable(message), remedy: '' }
  return new ProjectError('PRJ_REFUSED', remarkLine(remark), { remedy })
}

/** The caller's machine. */
export const OWN_DISK: ProjectDisk = {
  top: null,
  stat: (file, where) =>
    attempt(file, where, () => {
      try {
        const stats = statSync(file)
        const kind = stats.isFile() ? 'file' : stats.isDirectory() ? 'folder' : 'other'
        return { kind, bytes: stats.size, isExecutable: (stats.mode & 0o111) !== 0, mode: stats.mode & 0o777 }
      } catch (error) {
        if (['ENOENT', 'ENOTDIR'].includes((error as NodeJS.ErrnoException).code ?? '')) return null
        throw error
      }
    }),
  *entries(folder, where) {
    const opened = attempt(folder, where, () => opendirSync(folder))
    try {
      for (let entry = opened.readSync(); entry !== null; entry = opened.readSync())
        yield { name: entry.name, isFolder: entry.isDirectory() }
    } finally {
      opened.closeSync()
    }
  },
  linkTarget(file) {
    try {
      return readlinkSync(file)
    } catch {
      return null
    }
  },
  real: (file) => withSlashes(realpathSync(file)),
  read: async (file, where) => attempt(file, where, () => readFileSync(file)),
}

function attempt<T>(file: string, where: string, read: () => T): T {
  try {
    return read()
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'EACCES')
      throw refusal(
        where,
        `you may not read "${file}"`,
        'run this with sudo, or change the rights of the file',
      )
    if (code === 'ELOOP') throw refusal(where, `the link "${file}" leads in a circle`, 'remove it')
    throw refusal(where, `cannot read "${file}": ${messageOf(error)}`, '')
  }
}
