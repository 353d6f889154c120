import type { KeyRecord } from '../../../consensus/client.ts'
import { damaged, foreign } from './errors.ts'

/** First bytes of `state.bin`: a name, and the version of the format. */
const MAGIC = Buffer.from('CSTLKEY\x01', 'latin1')
/** Length of the key (32 bits), flags (64 bits) and length of the value (32 bits), big-endian. The key and the value follow. */
const RECORD_HEADER_BYTES = 16
/** More than any key and value that an agent takes. */
const RECORD_BYTES_MAX = 16 << 20
/**
 * A key with a TTL is written behind this prefix, and its value begins with the milliseconds as a double. 0.1.0 restores no key
 * below `constellation/claim/`. So it can still use the archive, and makes no lasting key out of one that should expire.
 */
const TTL_PREFIX = 'constellation/claim/saved-with-ttl/'
const TTL_BYTES = 8

/** Size in bytes of `state.bin` with these records. */
export function keysSize(records: readonly KeyRecord[]): number {
  return records.reduce((sum, record) => sum + sizeOf(record), MAGIC.length)
}

function sizeOf({ key, value, ttlMs }: KeyRecord): number {
  return (
    RECORD_HEADER_BYTES +
    key.length +
    value.length +
    (ttlMs === undefined ? 0 : TTL_PREFIX.length + TTL_BYTES)
  )
}

/** `state.bin` piece by piece. `records` must be in order of their keys. */
export function* encodeKeys(records: readonly KeyRecord[]): Generator<Buffer> {
  yield MAGIC
  for (const each of records) if (each.ttlMs === undefined && each.key < TTL_PREFIX) yield encode(each)
  for (const each of records) if (each.ttlMs !== undefined) yield encode(each)
  for (const each of records) if (each.ttlMs === undefined && each.key > TTL_PREFIX) yield encode(each)
}

function encode(record: KeyRecord): Buffer {
  const { value, flags, ttlMs } = record
  const key = ttlMs === undefined ? record.key : TTL_PREFIX + record.key
  const bytes = Buffer.allocUnsafe(sizeOf(record))
  const valueAt = RECORD_HEADER_BYTES + key.length
  bytes.writeUInt32BE(key.length, 0)
  bytes.writeBigUInt64BE(flags, 4)
  bytes.writeUInt32BE(bytes.length - valueAt, 12)
  // A key has one code unit per byte.
  bytes.write(key, RECORD_HEADER_BYTES, 'latin1')
  if (ttlMs !== undefined) bytes.writeDoubleBE(ttlMs, valueAt)
  bytes.set(value, bytes.length - value.length)
  return bytes
}

/** Reads `state.bin` piece by piece. It holds at most one unfinished record. */
export class KeyDecoder {
  #pieces: Buffer[] = []
  #length = 0
  #needed = MAGIC.length
  /** The last key as it was written; null until the first bytes are read. */
  #previous: string | null = null

  /** The records that this piece completes. Their values share memory with their neighbours. @throws ArchiveError */
  push(piece: Buffer): KeyRecord[] {
    this.#pieces.push(piece)
    this.#length += piece.length
    if (this.#length < this.#needed) return []
    const bytes = Buffer.concat(this.#pieces)
    let at = this.#previous === null ? readMagic(bytes) : 0
    this.#previous ??= ''
    const records: KeyRecord[] = []
    for (;;) {
      this.#needed = RECORD_HEADER_BYTES
      if (at + this.#needed > bytes.length) break
      const keyBytes = bytes.readUInt32BE(at)
      this.#needed += keyBytes + bytes.readUInt32BE(at + 12)
      if (this.#needed > RECORD_BYTES_MAX) throw damaged('a key is larger than any store takes')
      if (at + this.#needed > bytes.length) break
      const valueAt = at + RECORD_HEADER_BYTES + keyBytes
      const key = bytes.toString('latin1', valueAt - keyBytes, valueAt)
      if (key <= this.#previous) throw damaged('the keys are out of order')
      this.#previous = key
      records.push(recordOf(key, bytes.subarray(valueAt, at + this.#needed), bytes.readBigUInt64BE(at + 4)))
      at += this.#needed
    }
    this.#pieces = [bytes.subarray(at)]
    this.#length = bytes.length - at
    return records
  }

  /** @throws ArchiveError unless the last piece has ended a record */
  end(): void {
    if (this.#previous === null || this.#length > 0) throw damaged('state.bin is cut short')
  }
}

/** Answers where the records begin. */
function readMagic(bytes: Buffer): number {
  if (!bytes.subarray(0, MAGIC.length - 1).equals(MAGIC.subarray(0, -1))) {
    throw foreign('state.bin has another format')
  }
  if (bytes[MAGIC.length - 1] !== MAGIC.at(-1)) {
    throw foreign(`state.bin has version ${bytes[MAGIC.length - 1]}, this program knows ${MAGIC.at(-1)}`)
  }
  return MAGIC.length
}

function recordOf(key: string, value: Buffer, flags: bigint): KeyRecord {
  if (!key.startsWith(TTL_PREFIX)) return { key, value, flags }
  const ttlMs = value.length < TTL_BYTES ? Number.NaN : value.readDoubleBE(0)
  if (key === TTL_PREFIX || !Number.isFinite(ttlMs) || ttlMs < 0) throw damaged('a TTL cannot be read')
  return { key: key.slice(TTL_PREFIX.length), value: value.subarray(TTL_BYTES), flags, ttlMs }
}
