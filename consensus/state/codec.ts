import { decodeBinaryRecord, encodeBinaryRecord, isBinaryRecord } from './binary-record.ts'
import { Slab } from './slab.ts'
import type { Command, LogRecord } from './types.ts'

/** A log record on its way to the leader. */
export interface Proposal extends Omit<LogRecord, 'at'> {
  /** `RulesGuard.index`. It does not enter the log, and an older leader ignores it. */
  readonly rulesIndex?: number | undefined
}

/** Bytes that cannot be decoded: they are damaged, or in a newer format than this program knows. */
export class CodecError extends Error {
  readonly code = 'CST_CODEC'

  constructor(message: string) {
    super(message)
    this.name = 'CodecError'
  }
}

const FORMAT = 1
/** The same bytes under a number that 0.1.0 refuses. */
const FORMAT_SINCE_0_2 = 2
const HEADER_BYTES = 5

const encoder = new TextEncoder()
const decoder = new TextDecoder()
/** Holds the JSON of a record until its length is known. */
const scratch = new Uint8Array(32 * 1024)
/** Log entries live until the log is compacted, other records only until they are sent or written. */
const slabs = { log: new Slab(), passing: new Slab() }

/** The byte arrays of a record, and their total length. */
interface Blobs {
  readonly arrays: Uint8Array[]
  bytes: number
}

/**
 * Encodes plain data as a format byte, a 32-bit length, JSON, and the byte arrays to which the JSON refers as [offset,
 * length]. Byte arrays stay raw, so a large one costs a copy and no base64. BigInts become {"$n": digits}.
 */
export function encodeRecord(value: unknown): Uint8Array {
  return encode(value, slabs.passing)
}

function encode(value: unknown, slab: Slab): Uint8Array {
  const blobs: Blobs = { arrays: [], bytes: 0 }
  const json = JSON.stringify(toPlain(value, blobs))
  const { read, written } = encoder.encodeInto(json, scratch)
  const header = read === json.length ? scratch.subarray(0, written) : encoder.encode(json)
  const bytes = slab.take(HEADER_BYTES + header.length + blobs.bytes)
  const view = new DataView(bytes.buffer, bytes.byteOffset, HEADER_BYTES)
  view.setUint8(0, FORMAT)
  view.setUint32(1, header.length)
  bytes.set(header, HEADER_BYTES)
  let offset = HEADER_BYTES + header.length
  for (const blob of blobs.arrays) {
    bytes.set(blob, offset)
    offset += blob.length
  }
  return bytes
}

/** A copy that JSON can hold. This walk and that of `revive` cost far less than the callbacks that JSON offers. */
function toPlain(item: unknown, blobs: Blobs): unknown {
  if (typeof item === 'bigint') return { $n: item.toString() }
  if (typeof item !== 'object' || item === null) return item
  if (Array.isArray(item)) return item.map((element) => toPlain(element, blobs))
  if (item instanceof Uint8Array) {
    blobs.arrays.push(item)
    blobs.bytes += item.length
    return { $b: [blobs.bytes - item.length, item.length] }
  }
  const copy: Record<string, unknown> = { ...item }
  for (const name in copy) {
    const field = copy[name]
    if (typeof field === 'object' || typeof field === 'bigint') copy[name] = toPlain(field, blobs)
  }
  return copy
}

/** Reads what `encodeRecord` has written. @throws CodecError for anything else */
export function decodeRecord(bytes: Uint8Array): unknown {
  if (bytes.length < HEADER_BYTES) throw new CodecError('record is too short')
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  if (view.getUint8(0) !== FORMAT && view.getUint8(0) !== FORMAT_SINCE_0_2)
    throw new CodecError(`unknown record format ${view.getUint8(0)}`)
  const blobsAt = HEADER_BYTES + view.getUint32(1)
  if (blobsAt > bytes.length) throw new CodecError('record is cut short')
  const json = decoder.decode(bytes.subarray(HEADER_BYTES, blobsAt))
  try {
    return revive(JSON.parse(json), bytes, blobsAt)
  } catch (error) {
    if (error instanceof CodecError) throw error
    throw new CodecError(`record is no data: ${(error as Error).message}`)
  }
}

/** Puts byte arrays and BigInts back into parsed JSON. */
function revive(item: unknown, bytes: Uint8Array, blobsAt: number): unknown {
  if (typeof item !== 'object' || item === null) return item
  if (Array.isArray(item)) return item.map((element) => revive(element, bytes, blobsAt))
  const fields = item as Record<string, unknown>
  for (const name in fields) {
    const field = fields[name]
    if (name === '$n') return field === '0' ? 0n : BigInt(String(field))
    if (name === '$b') return blob(bytes, blobsAt, field)
    if (typeof field === 'object') fields[name] = revive(field, bytes, blobsAt)
  }
  return fields
}

function blob(bytes: Uint8Array, blobsAt: number, range: unknown): Uint8Array {
  const [offset, length]: unknown[] = Array.isArray(range) ? range : []
  const fits =
    typeof offset === 'number' &&
    typeof length === 'number' &&
    Number.isSafeInteger(offset) &&
    Number.isSafeInteger(length) &&
    offset >= 0 &&
    length >= 0 &&
    blobsAt + offset + length <= bytes.length
  if (!fits) throw new CodecError('record refers to bytes it does not have')
  // A copy, so that a small value does not keep a whole network frame alive.
  return new Uint8Array(bytes.subarray(blobsAt + offset, blobsAt + offset + length))
}

/** Encodes the payload of a log entry as JSON, which every release reads. */
export function encodeLogRecord(record: LogRecord): Uint8Array {
  return markRelease(encode(record, slabs.log), record.command)
}

/** Encodes the payload of a log entry in the binary form if it has one. `record` must pass `isProposal`. */
export function encodeCompactLogRecord(record: LogRecord): Uint8Array {
  return encodeBinaryRecord(record, slabs.log) ?? encodeLogRecord(record)
}

/**
 * Marks an encoded log entry whose command 0.1.0 does not know, and returns it. That release would skip the command and go on
 * with another state. With the mark it cannot read the entry, so it stops there, even if it joins long after the entry was made.
 */
export function markRelease(entry: Uint8Array, { type }: Command): Uint8Array {
  if (type === 'restore.beginFull') entry[0] = FORMAT_SINCE_0_2
  return entry
}

/** Decodes the payload of a log entry, in either form. @throws CodecError */
export function decodeLogRecord(bytes: Uint8Array): LogRecord {
  const record = isBinaryRecord(bytes) ? decodeBinaryRecord(bytes, false) : (decodeRecord(bytes) as LogRecord)
  if (typeof record?.command?.type !== 'string' || !Number.isSafeInteger(record.sequence)) {
    throw new CodecError('log entry holds no command')
  }
  return record
}
