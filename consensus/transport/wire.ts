import type { Entry, Message, MessageType, SnapshotMeta } from '../raft/types.ts'
import { isSnapshotMeta } from '../snapshots/snapshot-meta.ts'
import { Slab } from '../state/slab.ts'
import { decodeEntry, entrySize, writeEntry } from '../storage/entry-codec.ts'
import { getUint64, setUint64 } from '../storage/uint64.ts'

/** Every type of message. ONLY APPEND TO THIS LIST: the position is what goes over the wire. */
export const MESSAGE_TYPES: readonly MessageType[] = [
  'append',
  'appendResponse',
  'heartbeat',
  'heartbeatResponse',
  'preVote',
  'preVoteResponse',
  'vote',
  'voteResponse',
  'snapshot',
  'timeoutNow',
]

const VERSION = 1
const FIXED_BYTES = 56
/** This byte is 1 if the sender reads the short form. Older releases leave it 0 and do not look at it. */
const OFFER_AT = 3
const FLAGS_AT = 2
/** This flag of both forms is set if the sender reads binary records and runs. Older releases do not look at it. */
const READS_BINARY = 8
/** Most entries in one message. */
export const ENTRIES_MAX = 65_536

const slab = new Slab()
const decoder = new TextDecoder()

export class WireError extends Error {
  readonly code = 'CST_WIRE'
  override name = 'WireError'
}

/**
 * Encodes a message as version, type, flags and six 64-bit numbers. The cluster id, sender, receiver and snapshot
 * description follow as length-prefixed text, then the length-prefixed entries with their own checksums.
 */
export function encodeMessage(clusterId: string, message: Message): Uint8Array {
  const texts = [
    clusterId,
    message.from,
    message.to,
    message.snapshot === null ? '' : JSON.stringify(message.snapshot),
  ]
  const { entries } = message
  let size = FIXED_BYTES
  for (const text of texts) size += 4 + Buffer.byteLength(text)
  for (const entry of entries) size += 4 + entrySize(entry)
  const bytes = slab.take(size)
  const view = new DataView(bytes.buffer, bytes.byteOffset, size)
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, size)
  view.setUint8(0, VERSION)
  view.setUint8(1, MESSAGE_TYPES.indexOf(message.type))
  view.setUint8(2, flagsOf(message))
  view.setUint8(OFFER_AT, 1)
  view.setUint32(4, entries.length)
  const numbers = [
    message.term,
    message.index,
    message.logTerm,
    message.commit,
    message.rejectHint,
    message.context,
  ]
  numbers.forEach((value, i) => {
    setUint64(view, 8 + 8 * i, value)
  })
  let offset = FIXED_BYTES
  for (const text of texts) {
    const length = buffer.write(text, offset + 4)
    view.setUint32(offset, length)
    offset += 4 + length
  }
  for (const entry of entries) {
    view.setUint32(offset, entrySize(entry))
    writeEntry(entry, bytes, view, offset + 4)
    offset += 4 + entrySize(entry)
  }
  return bytes
}

/** The flags of a message as one byte. */
export function flagsOf({ reject, transfer, lease }: Message): number {
  return (reject ? 1 : 0) | (transfer ? 2 : 0) | (lease ? 4 : 0) | READS_BINARY
}

/** Whether the sender of this frame, of either form, reads binary records and frames with runs. */
export function offersBinary(bytes: Uint8Array): boolean {
  return ((bytes[FLAGS_AT] ?? 0) & READS_BINARY) !== 0
}

/** Whether the sender of this full frame also reads the form of `short-form.ts`. */
export function offersShortForm(bytes: Uint8Array): boolean {
  return bytes[OFFER_AT] === 1
}

/** Decodes a frame. @throws WireError, DamagedEntryError for anything that `encodeMessage` did not write */
export function decodeMessage(bytes: Uint8Array): { clusterId: string; message: Message } {
  if (bytes.length < FIXED_BYTES) throw new WireError('frame is too short')
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  if (view.getUint8(0) !== VERSION) throw new WireError(`unknown message version ${view.getUint8(0)}`)
  const type = MESSAGE_TYPES[view.getUint8(1)]
  if (type === undefined) throw new WireError(`unknown message type ${view.getUint8(1)}`)
  const flags = view.getUint8(2)
  const count = view.getUint32(4)
  if (count > ENTRIES_MAX) throw new WireError(`${count} entries are too many`)
  const number = (position: number) => {
    const value = getUint64(view, 8 + 8 * position)
    if (!Number.isSafeInteger(value)) throw new WireError('number is out of range')
    return value
  }
  let offset = FIXED_BYTES
  const part = () => {
    if (offset + 4 > bytes.length) throw new WireError('frame is cut short')
    const length = view.getUint32(offset)
    const start = offset + 4
    if (start + length > bytes.length) throw new WireError('frame is cut short')
    offset = start + length
    return bytes.subarray(start, offset)
  }
  const text = () => decoder.decode(part())
  const clusterId = text()
  const from = text()
  const to = text()
  const snapshot = text()
  const entries: Entry[] = []
  const previous = number(1)
  for (let i = 0; i < count; i++) {
    const entry = decodeEntry(part())
    if (entry.index !== previous + 1 + i) throw new WireError('entries are not contiguous')
    entries.push(entry)
  }
  const message: Message = {
    type,
    from,
    to,
    term: number(0),
    index: number(1),
    logTerm: number(2),
    commit: number(3),
    rejectHint: number(4),
    context: number(5),
    reject: (flags & 1) !== 0,
    transfer: (flags & 2) !== 0,
    lease: (flags & 4) !== 0,
    entries,
    snapshot: snapshot === '' ? null : parseSnapshotMeta(snapshot),
  }
  return { clusterId, message }
}

function parseSnapshotMeta(text: string): SnapshotMeta {
  let meta: unknown
  try {
    meta = JSON.parse(text)
  } catch {
    throw new WireError('snapshot description is malformed')
  }
  if (!isSnapshotMeta(meta)) throw new WireError('snapshot description is malformed')
  return meta
}
