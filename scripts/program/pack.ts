import { createHash } from 'node:crypto'
import { closeSync, openSync, readFileSync, writeSync } from 'node:fs'
import { HEADER, type Index } from './archive.ts'
import type { Chunk } from './chunks.ts'

/** Makes the asset that `archive.ts` reads. */
export function packArchive(chunks: ReadonlyMap<string, Chunk>): Buffer {
  const index: Index = {}
  const bodies: Uint8Array[] = []
  let start = 0
  for (const [name, { source, cache = new Uint8Array() }] of chunks) {
    index[name] = [start, cache.length, source.length]
    bodies.push(cache, Buffer.from(source, 'latin1'))
    start += cache.length + source.length
  }
  const json = Buffer.from(JSON.stringify(index))
  const archive = Buffer.concat([Buffer.alloc(HEADER.bytes), json, ...bodies])
  createHash('sha256').update(archive.subarray(HEADER.bytes)).digest().copy(archive)
  archive.writeUInt32LE(json.length, HEADER.indexBytesAt)
  return archive
}

/** Writes into the archive inside `executable` where it lies. @throws Error if it is not in there */
export function notePosition(executable: string, archive: Buffer): void {
  const position = readFileSync(executable).indexOf(archive.subarray(0, HEADER.digestBytes))
  if (position < 0) throw new Error(`${executable} does not contain the program`)
  const field = Buffer.alloc(4)
  field.writeUInt32LE(position)
  const file = openSync(executable, 'r+')
  try {
    writeSync(file, field, 0, field.length, position + HEADER.positionAt)
  } finally {
    closeSync(file)
  }
}
