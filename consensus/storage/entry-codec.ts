import { crc32 } from 'node:zlib'
import type { Entry, EntryType } from '../raft/types.ts'
import { Slab } from '../state/slab.ts'
import { getUint64, setUint64 } from './uint64.ts'

export const HEADER_BYTES = 21
const TYPES: readonly EntryType[] = ['normal', 'config']
/** Decoded entries live until the log is compacted, encoded ones only until they are written. */
const slabs = { decoded: new Slab(), encoded: new Slab() }

/** An entry whose checksum, index or type is wrong. */
export class DamagedEntryError extends Error {
  readonly code = 'CST_DAMAGED_ENTRY'
  override name = 'DamagedEntryError'
}

/** Bytes of an encoded entry. */
export function entrySize(entry: Entry): number {
  return HEADER_BYTES + entry.data.length
}

/**
 * Encodes an entry: CRC32 of all that follows, index and term (64 bits each), type, data. The same bytes go to disk and
 * to peers.
 */
export function encodeEntry(entry: Entry): Uint8Array {
  const bytes = slabs.encoded.take(entrySize(entry))
  writeEntry(entry, bytes, new DataView(bytes.buffer, bytes.byteOffset, bytes.length), 0)
  return bytes
}

/** As `encodeEntry`, into `bytes` at `offset`. `view` shows the same memory as `bytes`. */
export function writeEntry(entry: Entry, bytes: Uint8Array, view: DataView, offset: number): void {
  setUint64(view, offset + 4, entry.index)
  setUint64(view, offset + 12, entry.term)
  view.setUint8(offset + 20, TYPES.indexOf(entry.type))
  bytes.set(entry.data, offset + HEADER_BYTES)
  view.setUint32(offset, crc32(bytes.subarray(offset + 4, offset + entrySize(entry))))
}

/** Decodes an entry; `data` is a copy. @throws DamagedEntryError */
export function decodeEntry(bytes: Uint8Array): Entry {
  if (bytes.length < HEADER_BYTES) throw new DamagedEntryError('entry is too short')
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  if (view.getUint32(0) !== crc32(bytes.subarray(4)))
    throw new DamagedEntryError('entry has a wrong checksum')
  const type = TYPES[view.getUint8(20)]
  if (type === undefined) throw new DamagedEntryError(`entry has unknown type ${view.getUint8(20)}`)
  const index = getUint64(view, 4)
  const term = getUint64(view, 12)
  if (!Number.isSafeInteger(index) || !Number.isSafeInteger(term))
    throw new DamagedEntryError('entry has an index or term out of range')
  // A copy, so that one entry does not keep a whole network frame alive.
  const data = slabs.decoded.take(bytes.length - HEADER_BYTES)
  data.set(bytes.subarray(HEADER_BYTES))
  return { index, term, type, data }
}
