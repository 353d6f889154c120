import { crc32 } from 'node:zlib'

/** The records that have names. */
export const KEY = {
  format: text('format'),
  identity: text('identity'),
  pledge: text('pledge'),
  hardState: text('hardState'),
  logStart: text('logStart'),
  lastIndex: text('lastIndex'),
  snapshot: text('snapshot'),
}

export function text(value: string): Uint8Array {
  return Buffer.from(value)
}

/** The value of a named record: a checksum, a space and JSON. */
export function json(value: unknown): Uint8Array {
  const body = JSON.stringify(value)
  return text(`${checksum(body)} ${body}`)
}

export function checksum(body: string): string {
  return crc32(body).toString(16).padStart(8, '0')
}

/**
 * 'L' + big-endian index of the last entry in the record, so that LevelDB's bytewise order is the order of the log. No
 * named key starts with an upper-case letter.
 */
export function logKey(index: number): Uint8Array {
  const key = Buffer.allocUnsafe(9)
  key[0] = 0x4c
  key.writeUInt32BE(Math.floor(index / 2 ** 32), 1)
  key.writeUInt32BE(index >>> 0, 5)
  return key
}

/** 'S' + generation + number of the record. */
export function snapshotKey(generation: number, record: number): Uint8Array {
  const key = new Uint8Array(17)
  key[0] = 0x53
  const view = new DataView(key.buffer)
  view.setBigUint64(1, BigInt(generation))
  view.setBigUint64(9, BigInt(record))
  return key
}
