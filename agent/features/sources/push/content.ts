import { closeSync, constants, fstatSync, openSync, readSync } from 'node:fs'
import { changed, type FileStamp, type FileToPush, unreadable } from './walk.ts'

/** A link or a pipe may have taken the place of the file since the walk. */
const FLAGS = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK
const CHUNK_BYTES = 256 * 1024

/**
 * The content of a file as the walk has found it. It is compared with its stamp before the last chunk is given out.
 * @param allocate answers a buffer of at least so many bytes for the next chunk
 * @throws SourceError that names a file which cannot be read, or has changed
 */
export function* contentOf(
  top: string,
  file: FileToPush,
  allocate: (bytes: number) => Buffer,
): Generator<Buffer> {
  let descriptor: number | undefined
  try {
    descriptor = openSync(`${top}/${file.path}`, FLAGS)
    let left = file.size
    do {
      const wanted = Math.min(left, CHUNK_BYTES)
      const buffer = allocate(wanted)
      const bytes = readSync(descriptor, buffer, 0, wanted, null)
      left -= bytes
      if (left === 0 ? !isSameStamp(fstatSync(descriptor), file) : bytes === 0) throw changed(file.path)
      if (bytes > 0) yield buffer.subarray(0, bytes)
    } while (left > 0)
  } catch (error) {
    throw unreadable(file.path, error)
  } finally {
    if (descriptor !== undefined) closeSync(descriptor)
  }
}

/** An `allocate` for a reader that is done with each chunk before it asks for the next. */
export function reusing(): () => Buffer {
  const buffer = Buffer.allocUnsafe(CHUNK_BYTES)
  return () => buffer
}

function isSameStamp(a: FileStamp, b: FileStamp): boolean {
  return a.size === b.size && a.mtimeMs === b.mtimeMs && a.ctimeMs === b.ctimeMs && a.ino === b.ino
}
