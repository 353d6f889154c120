import { quoted } from '../entry.ts'
import { SourceError } from '../errors.ts'

const NO_ROOM = 'the disk is full; make room, or keep fewer releases'
const NO_RIGHT = 'this user may not write there; give it the folder, or run as its owner'
const ADVICE: Readonly<Record<string, string>> = {
  ENOSPC: NO_ROOM,
  EDQUOT: NO_ROOM,
  EACCES: NO_RIGHT,
  EPERM: NO_RIGHT,
  EROFS: 'it is read-only; under systemd, add it to ReadWritePaths= of the unit',
  EXDEV: '"releases" must lie on the same file system',
}

/** An error of the file system as a SourceError that says what to do. Any other error stays as it is. */
export function explained(error: unknown, folder: string): unknown {
  const { code = '', syscall, path, message } = (error ?? {}) as NodeJS.ErrnoException
  if (syscall === undefined && code !== 'ERR_SQLITE_ERROR') return error
  // The message of Node holds the path as it is, and a name may hold escapes for the terminal.
  const what =
    syscall === undefined
      ? `its lock: ${message}`
      : `${syscall} ${path ? `${quoted(path)} ` : ''}failed with ${code}`
  return new SourceError('SRC_FAILED', `cannot write ${quoted(folder)}: ${ADVICE[code] ?? what}`, {
    cause: error,
  })
}
