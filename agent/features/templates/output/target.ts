import type { Stats } from 'node:fs'
import { lstat, readlink, realpath } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { CliError } from '../../../cli/errors.ts'

const LINKS_MAX = 16
const NO_ROOM = 'the disk is full; make room'
const NO_RIGHT = 'this user may not write in its folder; use sudo'
const ADVICE: Readonly<Record<string, string>> = {
  ENOSPC: NO_ROOM,
  EDQUOT: NO_ROOM,
  EACCES: NO_RIGHT,
  EPERM: NO_RIGHT,
  ENOENT: 'its folder does not exist; create it',
  EROFS: 'it is read-only; under systemd, add its folder to ReadWritePaths= of the unit',
  EBUSY: 'it is a mount point, which cannot be replaced; mount its folder instead',
}

/** The file that `--out` leads to. The others lie beside it, hidden from `include conf.d/*`. */
export interface TemplateTarget {
  readonly path: string
  /** Null if there is no file yet. */
  readonly stats: Stats | null
  /** What the check sees. */
  readonly candidate: string
  /** The last file that the command accepted, while a newer one is on trial. */
  readonly previous: string
  /** Exists from before the file changes until the command has succeeded. */
  readonly pending: string
  readonly lock: string
}

/**
 * Follows links, so that `sites-enabled/site` stays a link, also to a file that is not there yet.
 * @throws CliError if it leads to no regular file, or through the link of another user; what the file system throws
 */
export async function targetOf(out: string): Promise<TemplateTarget> {
  let path = resolve(out)
  for (let links = 0; links <= LINKS_MAX; links++) {
    path = join(await realpath(dirname(path)), basename(path))
    const stats = await lstat(path).catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return null
      throw error
    })
    if (stats === null || stats.isFile()) {
      const [candidate, previous, pending, lock] = [
        beside(path, 'candidate'),
        beside(path, 'previous'),
        beside(path, 'pending'),
        beside(path, 'lock'),
      ]
      return { path, stats, candidate, previous, pending, lock }
    }
    if (!stats.isSymbolicLink()) throw cannotWrite(out, 'it is no regular file; --dry-run prints the result')
    // Whoever may write in the folder could have root overwrite any file.
    if (stats.uid !== 0 && stats.uid !== process.geteuid?.())
      throw cannotWrite(out, `it is a link of the user ${stats.uid}; name the file that it leads to`)
    path = resolve(dirname(path), await readlink(path))
  }
  throw cannotWrite(out, 'its links lead in a circle')
}

/** A hidden file next to `path`. */
export function beside(path: string, ending: string): string {
  return join(dirname(path), `.${basename(path)}.${ending}`)
}

/** Any failure of the file system as a CliError that says what to do. */
export function explained(error: unknown, out: string): CliError {
  if (error instanceof CliError) return error
  const { code = '', message } = error as NodeJS.ErrnoException
  return cannotWrite(out, ADVICE[code] ?? message)
}

function cannotWrite(out: string, why: string): CliError {
  return new CliError('CLI_FAILED', `cannot write ${JSON.stringify(out)}: ${why}`)
}
