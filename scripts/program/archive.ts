import { closeSync, openSync, readSync } from 'node:fs'
import type { Chunk } from './chunks.ts'

/**
 * The asset of the executable with all chunks. It has a header, an `Index` as JSON, and then the cache and the source of each
 * chunk. The header is a digest of the rest, the position of the asset in the executable, and the length of the index.
 */
export const ARCHIVE_ASSET = 'program'
export const HEADER = { digestBytes: 32, positionAt: 32, indexBytesAt: 36, bytes: 40 } as const

/** Only the pages that were written to take memory. */
const SHARED_BYTES = 4 * 1024 * 1024

/** By the name of a chunk. `start` counts from the end of the index. */
export type Index = Record<string, readonly [start: number, cacheBytes: number, sourceBytes: number]>

/**
 * Answers a function that reads one chunk. Its cache is valid until the next call.
 *
 * `mapped` is the asset as the kernel has mapped it. A page of it that is touched stays resident, with its neighbours, although V8
 * has made a copy. So the bytes are read from the file `executable`, unless that cannot be read or is another program.
 */
export function openArchive(mapped: Buffer, executable: string): (name: string) => Chunk {
  const header = mapped.subarray(0, HEADER.bytes)
  const position = header.readUInt32LE(HEADER.positionAt)
  let shared: WeakRef<Buffer> | undefined
  const fromFile = (start: number, bytes: number): Buffer | null => {
    // One buffer for all chunks that load together, because the allocator would keep the room of many.
    let buffer = shared?.deref()
    if (buffer === undefined || buffer.length < bytes) {
      const size = Math.max(bytes, SHARED_BYTES)
      // A resizable one bypasses malloc, which would hold on to more memory for ever after freeing so large a block.
      buffer = Buffer.from(new ArrayBuffer(size, { maxByteLength: size }))
      shared = new WeakRef(buffer)
    }
    let file: number | undefined
    try {
      file = openSync(executable, 'r')
      return readSync(file, buffer, 0, bytes, position + start) === bytes ? buffer.subarray(0, bytes) : null
    } catch {
      return null
    } finally {
      if (file !== undefined) closeSync(file)
    }
  }
  const isOwnFile = fromFile(0, HEADER.bytes)?.equals(header) === true
  const read = (start: number, bytes: number): Buffer =>
    (isOwnFile && fromFile(start, bytes)) || mapped.subarray(start, start + bytes)
  const indexBytes = header.readUInt32LE(HEADER.indexBytesAt)
  const index: Index = JSON.parse(read(HEADER.bytes, indexBytes).toString('latin1'))
  return (name) => {
    const entry = index[name]
    if (entry === undefined) throw new Error(`the executable has no chunk "${name}"`)
    const [start, cacheBytes, sourceBytes] = entry
    const bytes = read(HEADER.bytes + indexBytes + start, cacheBytes + sourceBytes)
    return {
      source: bytes.toString('latin1', cacheBytes),
      cache: cacheBytes === 0 ? undefined : bytes.subarray(0, cacheBytes),
    }
  }
}
