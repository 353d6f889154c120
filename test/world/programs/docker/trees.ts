/* Calls on whole trees of files, through the mounts of a host or of a container. None of them syncs. */

import { constants } from 'node:fs'
import { dirname } from 'node:path'
import type { Inode } from '../../kernel/file-system.ts'
import type { Files } from '../../kernel/files.ts'

/** Returns what is at a path; undefined if nothing is. @throws Error for any other failure, such as `ENOTDIR` */
export function lookAt(files: Files, path: string, follows = true): Inode | undefined {
  try {
    return files.find(path, follows ? 'stat' : 'lstat', follows)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    return undefined
  }
}

/** Makes a folder and those above it, unless something is there. */
export function makeFolders(files: Files, path: string): Inode {
  const found = lookAt(files, path)
  if (found !== undefined) return found
  makeFolders(files, dirname(path))
  return files.create(path, 'directory', 0o755, 'mkdir')
}

/** Makes or empties a file, and writes to it. */
export function writeFile(files: Files, path: string, content: Uint8Array): Inode {
  const descriptor = files.open(path, constants.O_CREAT | constants.O_TRUNC | constants.O_WRONLY, 0o644)
  try {
    files.write(descriptor, content, null)
    return files.opened(descriptor, 'write').inode
  } finally {
    files.close(descriptor)
  }
}

/** Removes a file, a link, or a folder with all in it. It may be missing. */
export function removeTree(files: Files, path: string): void {
  const inode = lookAt(files, path, false)
  if (inode === undefined) return
  for (const name of [...inode.entries.keys()]) removeTree(files, `${path}/${name}`)
  files.remove(path, inode.kind === 'directory' ? 'rmdir' : 'unlink')
}

/** Gives an empty folder the content, the owner and the mode of another. */
export function copyTree(files: Files, from: Inode, to: string): void {
  const { kind, uid, gid, mode, target, program, attributes } = from
  const copy =
    kind === 'file'
      ? writeFile(files, to, from.content)
      : (lookAt(files, to) ?? files.create(to, kind, mode, 'mkdir'))
  Object.assign(copy, { uid, gid, mode, target, program, attributes })
  for (const [name, entry] of from.entries) copyTree(files, entry, `${to}/${name}`)
}
