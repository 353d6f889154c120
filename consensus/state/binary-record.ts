import type { Slab } from './slab.ts'
import type { Command, LogRecord } from './types.ts'

/*
 * The binary form of a log record that writes one key. Numbers are big-endian, texts have one byte for each character.
 *
 *   format (1), type (1), which optional fields follow (1), at (6), sequence (6), acknowledged (6),
 *   origin, key, and for a lock the session: each as length (2) and text,
 *   if present: flags (8), cas (6), ttlMs (6),
 *   the value, up to the end
 */
const FORMAT = 3
/** ONLY APPEND TO THIS LIST: the position is what is stored. */
const TYPES = ['kv.set', 'kv.acquire', 'kv.release', 'kv.delete'] as const
const HAS = { flags: 1, cas: 2, ttl: 4 } as const
/** By type: the optional fields that it may have. */
const MAY_HAVE = [HAS.flags | HAS.cas | HAS.ttl, HAS.flags, HAS.flags, HAS.cas]
const NUMBER_BYTES = 6
const FLAGS_BYTES = 8
const HEAD_BYTES = 3 + 3 * NUMBER_BYTES
const TEXT_BYTES_MAX = 0xffff
const HIGH = 2 ** 24
const NO_VALUE = new Uint8Array(0)

/** The commands that have a binary form. */
export type KeyCommand = Extract<Command, { type: (typeof TYPES)[number] }>

/** What any of them may have. A field that is added to one needs a place in the form, or it would be lost. */
export interface KeyFields {
  readonly type: KeyCommand['type']
  readonly key: string
  readonly value?: Uint8Array
  readonly flags?: bigint
  readonly session?: string
  readonly cas?: number
  readonly ttlMs?: number
}

export function isBinaryRecord(bytes: Uint8Array): boolean {
  return bytes[0] === FORMAT
}

/**
 * Encodes a record that `isProposal` accepts. Null if the form cannot hold it exactly: another command, a fraction, a
 * number from 2^48 on, a text that is very long or has wide characters.
 */
export function encodeBinaryRecord(record: LogRecord, slab: Slab): Uint8Array | null {
  const { at, origin, sequence, acknowledged } = record
  const type = (TYPES as readonly string[]).indexOf(record.command.type)
  if (type < 0) return null
  const command = record.command as KeyFields
  const { key, flags = 0n, cas, ttlMs } = command
  const value = command.type === 'kv.delete' ? NO_VALUE : (command.value ?? NO_VALUE)
  const session = isLock(command.type) ? command.session : undefined
  const given =
    (flags === 0n ? 0 : HAS.flags) | (cas === undefined ? 0 : HAS.cas) | (ttlMs === undefined ? 0 : HAS.ttl)
  const has = given & (MAY_HAVE[type] ?? 0)
  const texts = 4 + origin.length + key.length + (session === undefined ? 0 : 2 + session.length)
  const writer = new Writer(slab.take(HEAD_BYTES + texts + optionalBytes(has) + value.length))
  writer.byte(FORMAT).byte(type).byte(has).number(at).number(sequence).number(acknowledged)
  writer.text(origin).text(key)
  if (session !== undefined) writer.text(session)
  if (has & HAS.flags) writer.flags(flags)
  if (has & HAS.cas) writer.number(cas ?? 0)
  if (has & HAS.ttl) writer.number(ttlMs ?? 0)
  return writer.end(value)
}

/**
 * Decodes what `isBinaryRecord`. Whatever it answers is a record that `isProposal` accepts; null if the bytes are none.
 * The value shows the memory of `bytes` if `isBorrowed`, and is a copy otherwise.
 */
export function decodeBinaryRecord(bytes: Uint8Array, isBorrowed: boolean): LogRecord | null {
  const type = TYPES[bytes[1] ?? -1]
  const has = bytes[2] ?? 0
  if (type === undefined || (has & ~(MAY_HAVE[bytes[1] ?? 0] ?? 0)) !== 0) return null
  const reader = new Reader(bytes, 3)
  const at = reader.number()
  const sequence = reader.number()
  const acknowledged = reader.number()
  lastOrigin = reader.text(lastOrigin)
  const command = readCommand(reader, type, has, isBorrowed)
  return reader.isAtEnd ? { at, origin: lastOrigin, sequence, acknowledged, command } : null
}

/** Most records have the origin of the one before. The same string need not be built and hashed again. */
let lastOrigin = ''

function readCommand(reader: Reader, type: KeyCommand['type'], has: number, isBorrowed: boolean): KeyCommand {
  const key = reader.text('')
  if (type === 'kv.delete') return has & HAS.cas ? { type, key, cas: reader.number() } : { type, key }
  const session = isLock(type) ? reader.text('') : ''
  const flags = has & HAS.flags ? reader.flags() : 0n
  if (type !== 'kv.set') return { type, key, value: reader.rest(isBorrowed), flags, session }
  if (has <= HAS.flags) return { type, key, value: reader.rest(isBorrowed), flags }
  const cas = has & HAS.cas ? { cas: reader.number() } : {}
  const ttl = has & HAS.ttl ? { ttlMs: reader.number() } : {}
  return { type, key, value: reader.rest(isBorrowed), flags, ...cas, ...ttl }
}

function isLock(type: KeyCommand['type']): boolean {
  return type === 'kv.acquire' || type === 'kv.release'
}

function optionalBytes(has: number): number {
  const numbers = (has & HAS.cas ? 1 : 0) + (has & HAS.ttl ? 1 : 0)
  return (has & HAS.flags ? FLAGS_BYTES : 0) + numbers * NUMBER_BYTES
}

/** Fills an array of the right size. It writes single bytes, because a DataView or a Buffer for each record costs more. */
class Writer {
  readonly #bytes: Uint8Array
  #at = 0
  #isExact = true

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes
  }

  byte(value: number): this {
    this.#bytes[this.#at++] = value
    return this
  }

  number(value: number): this {
    if (!Number.isInteger(value) || value < 0 || value >= HIGH * HIGH) this.#isExact = false
    const high = Math.floor(value / HIGH)
    return this.#half(high).#half(value - high * HIGH)
  }

  #half(value: number): this {
    this.byte(value >>> 16).byte(value >>> 8)
    return this.byte(value)
  }

  flags(value: bigint): void {
    for (let shift = 56n; shift >= 0n; shift -= 8n) this.byte(Number((value >> shift) & 0xffn))
  }

  text(value: string): this {
    const { length } = value
    this.byte(length >>> 8).byte(length)
    const bytes = this.#bytes
    const from = this.#at
    let seen = 0
    for (let i = 0; i < length; i++) {
      const code = value.charCodeAt(i)
      seen |= code
      bytes[from + i] = code
    }
    this.#at += length
    if (seen > 0xff || length > TEXT_BYTES_MAX) this.#isExact = false
    return this
  }

  /** Null if something did not fit into its place. */
  end(value: Uint8Array): Uint8Array | null {
    if (!this.#isExact) return null
    this.#bytes.set(value, this.#at)
    return this.#bytes
  }
}

/** Reads zeros behind the last byte. `isAtEnd` is then false for good. */
class Reader {
  readonly #bytes: Uint8Array
  #at: number

  constructor(bytes: Uint8Array, at: number) {
    this.#bytes = bytes
    this.#at = at
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length
  }

  #byte(): number {
    return this.#bytes[this.#at++] ?? 0
  }

  number(): number {
    return this.#half() * HIGH + this.#half()
  }

  #half(): number {
    return (this.#byte() << 16) | (this.#byte() << 8) | this.#byte()
  }

  flags(): bigint {
    let value = 0n
    for (let i = 0; i < FLAGS_BYTES; i++) value = (value << 8n) | BigInt(this.#byte())
    return value
  }

  /** Answers `likely` itself if that is the text. */
  text(likely: string): string {
    const length = (this.#byte() << 8) | this.#byte()
    const bytes = this.#bytes
    const from = this.#at
    this.#at += length
    if (this.#at > bytes.length) return ''
    let same = 0
    if (length === likely.length)
      while (same < length && bytes[from + same] === likely.charCodeAt(same)) same++
    if (same === length && length === likely.length) return likely
    return Buffer.from(bytes.buffer, bytes.byteOffset + from, length).toString('latin1')
  }

  rest(isBorrowed: boolean): Uint8Array {
    const bytes = this.#bytes
    if (this.#at > bytes.length) return NO_VALUE
    const rest = new Uint8Array(bytes.buffer, bytes.byteOffset + this.#at, bytes.length - this.#at)
    this.#at = bytes.length
    return isBorrowed ? rest : new Uint8Array(rest)
  }
}
