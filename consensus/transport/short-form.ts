import { hash } from 'node:crypto'
import type { Entry, Message, MessageType } from '../raft/types.ts'
import { Slab } from '../state/slab.ts'
import { decodeEntry, encodeEntry } from '../storage/entry-codec.ts'
import { encodeRecords, entriesOfRecord, isRun } from '../storage/log-records.ts'
import { VarintReader } from '../storage/varint-reader.ts'
import { ENTRIES_MAX, flagsOf, MESSAGE_TYPES, WireError } from './wire.ts'

const VERSION = 2
/** Its entries are in the records of the log store, and may be binary. An older release drops such a frame unread. */
const VERSION_WITH_RUNS = 3
const TAG_AT = 3
const TAG_BYTES = 8
const FIXED_BYTES = TAG_AT + TAG_BYTES
/** Appends, heartbeats and their answers. The other messages are rare. */
const TYPES: readonly MessageType[] = MESSAGE_TYPES.slice(0, 4)

const slab = new Slab()

/** What stands for the id of a cluster in the short form. */
export function clusterTag(clusterId: string): Uint8Array {
  return hash('sha256', clusterId, 'buffer').subarray(0, TAG_BYTES)
}

export function hasShortForm({ type }: Message): boolean {
  return TYPES.includes(type)
}

export function isShort(bytes: Uint8Array): boolean {
  return bytes[0] === VERSION || bytes[0] === VERSION_WITH_RUNS
}

/** Whether a short frame is of the cluster with this tag. */
export function hasTag(bytes: Uint8Array, tag: Uint8Array): boolean {
  return tag.every((byte, i) => bytes[TAG_AT + i] === byte)
}

/**
 * Encodes a message as version, type, flags, the tag of the cluster, seven varints and the length-prefixed entries. It names
 * neither sender nor receiver, because the transport has authenticated both.
 */
export function encodeShort(tag: Uint8Array, message: Message): Uint8Array {
  return encodeFrame(VERSION, tag, message, message.entries.map(encodeEntry))
}

/** As `encodeShort`, but entries that follow each other share a header and a checksum. */
export function encodeWithRuns(tag: Uint8Array, message: Message): Uint8Array {
  const records = encodeRecords(message.entries).map(({ bytes }) => bytes)
  return encodeFrame(VERSION_WITH_RUNS, tag, message, records)
}

function encodeFrame(
  version: number,
  tag: Uint8Array,
  message: Message,
  records: readonly Uint8Array[],
): Uint8Array {
  const { term, index, logTerm, commit, rejectHint, context, entries } = message
  const numbers = [term, index, logTerm, commit, rejectHint, context, entries.length]
  let size = FIXED_BYTES
  for (const value of numbers) size += varintSize(value)
  for (const { length } of records) size += varintSize(length) + length
  const bytes = slab.take(size)
  bytes[0] = version
  bytes[1] = TYPES.indexOf(message.type)
  bytes[2] = flagsOf(message)
  bytes.set(tag, TAG_AT)
  let offset = FIXED_BYTES
  for (const value of numbers) offset = writeVarint(bytes, offset, value)
  for (const record of records) {
    offset = writeVarint(bytes, offset, record.length)
    bytes.set(record, offset)
    offset += record.length
  }
  return bytes
}

/** Decodes a short frame. @throws WireError, DamagedEntryError for anything that `encodeFrame` did not write */
export function decodeShort(bytes: Uint8Array, from: string, to: string): Message {
  const type = TYPES[bytes[1] ?? -1]
  if (type === undefined) throw new WireError(`unknown message type ${bytes[1]}`)
  const flags = bytes[2] ?? 0
  const reader = new VarintReader(bytes, FIXED_BYTES)
  try {
    const term = readNumber(reader)
    const index = readNumber(reader)
    return {
      type,
      from,
      to,
      term,
      index,
      logTerm: readNumber(reader),
      commit: readNumber(reader),
      rejectHint: readNumber(reader),
      context: readNumber(reader),
      reject: (flags & 1) !== 0,
      transfer: (flags & 2) !== 0,
      lease: (flags & 4) !== 0,
      entries: readEntries(reader, index),
      snapshot: null,
    }
  } catch (error) {
    throw error instanceof RangeError ? new WireError(error.message) : error
  }
}

function readEntries(reader: VarintReader, previous: number): Entry[] {
  const count = reader.number()
  if (count > ENTRIES_MAX) throw new WireError(`${count} entries are too many`)
  const entries: Entry[] = []
  while (entries.length < count) {
    const record = reader.prefixed()
    // A run is copied, so that its entries do not keep a whole network frame alive.
    for (const entry of isRun(record) ? entriesOfRecord(new Uint8Array(record)) : [decodeEntry(record)]) {
      if (entry.index !== previous + 1 + entries.length) throw new WireError('entries are not contiguous')
      entries.push(entry)
    }
  }
  if (entries.length > count) throw new WireError('frame has more entries than it says')
  return entries
}

function readNumber(reader: VarintReader): number {
  const value = reader.number()
  if (!Number.isSafeInteger(value)) throw new WireError('number is out of range')
  return value
}

function varintSize(value: number): number {
  let size = 1
  for (let limit = 128; value >= limit; limit *= 128) size++
  return size
}

/** Answers the offset behind the number. */
function writeVarint(bytes: Uint8Array, offset: number, value: number): number {
  let at = offset
  let rest = value
  for (; rest >= 128; rest = Math.floor(rest / 128)) bytes[at++] = (rest % 128) | 128
  bytes[at] = rest
  return at + 1
}
