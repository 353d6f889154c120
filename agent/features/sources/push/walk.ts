import { isUtf8 } from 'node:buffer'
import { lstatSync, readdirSync, readlinkSync, realpathSync, type Stats, statSync } from 'node:fs'
import { getSystemErrorMessage } from 'node:util'
import { checkLink, quoted, refuse, type SourceEntry } from '../../../../providers/sources/entry.ts'
import { SourceError } from '../../../../providers/sources/errors.ts'
import { checkCount } from '../../../../providers/sources/manifest.ts'
import type { Excludes } from './exclude.ts'

/** What a file system tells about a file without reading it. A write changes at least `ctimeMs`. */
export type FileStamp = Pick<Stats, 'size' | 'mtimeMs' | 'ctimeMs' | 'ino'>

/** A regular file below the pushed folder. */
export interface FileToPush extends Readonly<FileStamp> {
  readonly path: string
  readonly isExecutable: boolean
}

/** What a folder holds. */
export interface FolderListing {
  readonly files: readonly FileToPush[]
  /** Links and empty folders. */
  readonly others: readonly SourceEntry[]
  readonly bytes: number
}

const LEAVE_OUT = 'or leave it out with --exclude'
/** Node puts this in the place of bytes that are no UTF-8. */
const REPLACEMENT = '\ufffd'

/** The real path of the folder that a user has named. @throws SourceError `SRC_REFUSED` if it is none */
export function topOf(folder: string): string {
  try {
    if (statSync(folder).isDirectory()) return realpathSync.native(folder)
  } catch (error) {
    throw unreadable(folder, error, 'name the folder to push')
  }
  refuse(folder, 'is no folder; name the folder that holds it')
}

/**
 * Lists what is below `top`, but for `.git`, and follows no link. It blocks: a command has nothing else to do, and the thread pool
 * would take several times as long.
 * @throws SourceError `SRC_REFUSED` that names what cannot be pushed, or if there are too many files
 */
export function walk(top: string, excludes: Excludes, onProgress: (files: number) => void): FolderListing {
  const files: FileToPush[] = []
  const others: SourceEntry[] = []
  let bytes = 0
  let at = '.'
  const visit = (prefix: string): void => {
    for (const name of namesIn(top, prefix, excludes)) {
      if (name === '.git') continue
      const path = prefix + name
      at = path
      // What is excluded may come and go, as the files of an editor do.
      if (excludes(path, false)) continue
      const stats = lstatSync(`${top}/${path}`)
      if (stats.isFile()) {
        const { size, mtimeMs, ctimeMs, ino, mode } = stats
        files.push({ path, size, mtimeMs, ctimeMs, ino, isExecutable: (mode & 0o100) !== 0 })
        bytes += size
      } else if (stats.isSymbolicLink()) others.push(linkAt(top, path))
      else if (!stats.isDirectory()) refuse(path, `is ${kindOf(stats)}; remove it, ${LEAVE_OUT}`)
      else if (!excludes(path, true)) {
        const before = files.length + others.length
        visit(`${path}/`)
        if (files.length + others.length === before) others.push({ kind: 'folder', path })
      }
      checkCount(files.length + others.length)
    }
    onProgress(files.length)
  }
  try {
    visit('')
  } catch (error) {
    throw unreadable(at, error)
  }
  return { files, others, bytes }
}

/** For an error of the file system, one that names the path and what to do. Any other error is answered as it is. */
export function unreadable(path: string, error: unknown, remedy?: string): unknown {
  const { errno, code } = error as NodeJS.ErrnoException
  if (errno === undefined) return error
  if (remedy === undefined && ['ENOENT', 'ENOTDIR', 'ELOOP'].includes(code ?? '')) return changed(path)
  return new SourceError(
    'SRC_REFUSED',
    `${quoted(path)} cannot be read: ${getSystemErrorMessage(errno)}; ${remedy ?? `make it readable, ${LEAVE_OUT}`}`,
  )
}

/** The error for a file that somebody writes during a push. */
export function changed(path: string): SourceError {
  return new SourceError(
    'SRC_FAILED',
    `${quoted(path)} has changed while it was read; push again when nothing writes to it, ${LEAVE_OUT}`,
  )
}

function namesIn(top: string, prefix: string, excludes: Excludes): readonly string[] {
  const names = readdirSync(`${top}/${prefix}`)
  if (!names.some((name) => name.includes(REPLACEMENT))) return names
  return readdirSync(`${top}/${prefix}`, 'buffer').flatMap((name) => {
    const path = prefix + name.toString()
    if (isUtf8(name)) return name.toString()
    return excludes(path, true) ? [] : refuse(path, `has a name that is not UTF-8; rename it, ${LEAVE_OUT}`)
  })
}

function linkAt(top: string, path: string): SourceEntry {
  const target = readlinkSync(`${top}/${path}`, 'buffer')
  if (!isUtf8(target)) refuse(path, `is a link to a name that is not UTF-8; change it, ${LEAVE_OUT}`)
  try {
    checkLink(path, target.toString())
  } catch (error) {
    const remedy = `put a copy or a relative link in its place, ${LEAVE_OUT}`
    throw new SourceError('SRC_REFUSED', `${(error as Error).message}; ${remedy}`)
  }
  return { kind: 'link', path, target: target.toString() }
}

function kindOf(stats: Stats): string {
  if (stats.isSocket()) return 'a socket'
  return stats.isFIFO() ? 'a named pipe' : 'a device'
}
