/** The functions of `node:path` with forward slashes in their results, for paths that a Windows laptop both opens and sends to hosts. */
import path from 'node:path'

/** Replaces the backslashes of a Windows path. Elsewhere a backslash is part of a name, and stays. */
export function withSlashes(file: string): string {
  return file.replaceAll(path.sep, '/')
}

/** Joins paths, as `path.join` does. */
export function join(...parts: readonly string[]): string {
  return withSlashes(path.join(...parts))
}

/** Returns the way from one path to another, as `path.relative` does. */
export function relative(from: string, to: string): string {
  return withSlashes(path.relative(from, to))
}

/** Returns the absolute path of a file. A folder such as `/name`, which is on no disk of Windows, does not receive a drive letter. */
export function resolve(folder: string, file: string): string {
  return /^\/[^/]/.test(folder)
    ? path.posix.resolve(folder, withSlashes(file))
    : withSlashes(path.resolve(folder, file))
}
