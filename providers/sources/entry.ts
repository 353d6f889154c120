import { SourceError } from './errors.ts'

export interface FileEntry {
  readonly kind: 'file'
  readonly path: string
  /** SHA-256 of the content, in hex. */
  readonly hash: string
  readonly bytes: number
  readonly isExecutable: boolean
}

/** One thing in a tree. Its path is relative, with `/`. Only empty folders have an entry. */
export type SourceEntry =
  | FileEntry
  | { readonly kind: 'link'; readonly path: string; readonly target: string }
  | { readonly kind: 'folder'; readonly path: string }

/** A SHA-256 in hex. */
export const HASH = /^[0-9a-f]{64}$/

const PATH_BYTES_MAX = 1024
const NAME_BYTES_MAX = 255
const LEAVES = /^\/|(^|\/)\.\.(\/|$)/
const HAS_NO_NAME = /(^|\/)\.?(\/|$)|\0/

/** @throws SourceError `SRC_REFUSED` that names a path which leaves the tree, or which a file system cannot hold */
export function checkPath(path: string): void {
  if (LEAVES.test(path)) refuse(path, 'leads out of the folder')
  if (HAS_NO_NAME.test(path) || !path.isWellFormed()) refuse(path, 'is no valid name of a file')
  // A unit of UTF-16 takes at most three bytes, so most paths need no counting.
  if (path.length * 3 <= NAME_BYTES_MAX) return
  if (Buffer.byteLength(path) > PATH_BYTES_MAX) refuse(path, `is longer than ${PATH_BYTES_MAX} bytes`)
  if (path.split('/').some((name) => Buffer.byteLength(name) > NAME_BYTES_MAX))
    refuse(path, `has a name that is longer than ${NAME_BYTES_MAX} bytes`)
}

/**
 * A link may climb to the top of the tree, and then only descend. `..` behind a name is refused because that name may be a link
 * too: with `a/up -> ..`, the target `a/up/..` lies outside.
 * @throws SourceError `SRC_REFUSED` that names the link
 */
export function checkLink(path: string, target: string): void {
  const link = `is a link to ${quoted(target)}`
  if (target === '' || target.includes('\0') || !target.isWellFormed())
    refuse(path, `${link}, which is no valid path`)
  if (Buffer.byteLength(target) > PATH_BYTES_MAX)
    refuse(path, `${link}, which is longer than ${PATH_BYTES_MAX} bytes`)
  const names = target.split('/').filter((name) => name !== '' && name !== '.')
  const climbs = names.lastIndexOf('..') + 1
  if (names.slice(0, climbs).some((name) => name !== '..'))
    refuse(path, `${link}, which could lead out of the folder; write ".." only at its beginning`)
  if (target.startsWith('/') || climbs >= path.split('/').length)
    refuse(path, `${link}, which leads out of the folder`)
}

/** Whether two entries of one path are the same. */
export function isSame(a: SourceEntry, b: SourceEntry): boolean {
  if (a.kind === 'file') return b.kind === 'file' && a.hash === b.hash && a.isExecutable === b.isExecutable
  return a.kind === 'link' ? b.kind === 'link' && a.target === b.target : b.kind === 'folder'
}

/** A path for a message: in quotes, with controls spelt out, and cut if it is long. */
export function quoted(path: string): string {
  return JSON.stringify(path.length > 200 ? `${path.slice(0, 200)}…` : path)
}

/** @throws SourceError `SRC_REFUSED` */
export function refuse(path: string, why: string): never {
  throw new SourceError('SRC_REFUSED', `${quoted(path)} ${why}`)
}
