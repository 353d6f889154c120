import { createHmac, timingSafeEqual } from 'node:crypto'
import { DnsWireError, type RawRecord, readName } from '../../../discovery/dns/reader.ts'
import { Denial } from '../writing/check-steps.ts'
import type { TsigKey } from './key-file.ts'
import { type Answer, encodeName, encodeRecord, uint } from './wire.ts'

/** How far the clocks may differ. */
const FUDGE_SECONDS = 300
const UNSIGNED_MAX = 99
const BADSIG = 16
const BADKEY = 17
const BADTIME = 18

interface Signature {
  /** The time of signing and the fudge. */
  readonly timers: Buffer
  readonly mac: Buffer
  readonly originalId: Buffer
  /** The error, and the "other data" with its length. */
  readonly tail: Buffer
}

/** Signs one request and verifies the messages that answer it (RFC 8945). */
export class SignedExchange {
  /** The request with its signature. */
  readonly request: Buffer
  readonly #key: TsigKey
  readonly #signedAtSeconds: number
  #previousMac: Buffer
  #unsigned: Buffer[] = []
  #isFirst = true

  constructor(message: Buffer, key: TsigKey, nowMs: number) {
    this.#key = key
    this.#signedAtSeconds = Math.floor(nowMs / 1000)
    const timers = Buffer.concat([uint(this.#signedAtSeconds, 6), uint(FUDGE_SECONDS)])
    const tail = Buffer.alloc(4)
    const mac = this.#mac([message, ...this.#variables(timers, tail)])
    const data = Buffer.concat([
      encodeName(key.algorithm),
      timers,
      uint(mac.length),
      mac,
      message.subarray(0, 2),
      tail,
    ])
    this.request = Buffer.concat([message, encodeRecord(key.name, 'TSIG', 'ANY', data)])
    this.request.writeUInt16BE(1, 10)
    this.#previousMac = mac
  }

  /**
   * Takes the next message. Answers false for an unsigned one within a transfer, which only the next signature proves (§5.3.1).
   * @throws DnsWireError for a wrong or missing signature, DnsWriterError `DNS_DENIED` if the server refuses the key or the time
   */
  verify({ bytes, signature }: Answer): boolean {
    if (signature === null) {
      if (this.#isFirst || this.#unsigned.push(bytes) > UNSIGNED_MAX)
        throw new DnsWireError('it is not signed')
      return false
    }
    const { timers, mac, originalId, tail } = readSignature(bytes, signature)
    if (tail.readUInt16BE(0) !== 0) throw this.#denial(tail)
    const expected = this.#mac([
      uint(this.#previousMac.length),
      this.#previousMac,
      ...this.#unsigned,
      originalId,
      bytes.subarray(2, 10),
      uint(bytes.readUInt16BE(10) - 1),
      bytes.subarray(12, signature.start),
      ...(this.#isFirst ? this.#variables(timers, tail) : [timers]),
    ])
    // The answer's time needs no check against replays: its signature covers that of the request.
    if (mac.length !== expected.length || !timingSafeEqual(mac, expected))
      throw new DnsWireError('its signature is wrong')
    this.#previousMac = mac
    this.#unsigned = []
    this.#isFirst = false
    return true
  }

  #variables(timers: Buffer, tail: Buffer): readonly Buffer[] {
    return [encodeName(this.#key.name), uint(255), uint(0, 4), encodeName(this.#key.algorithm), timers, tail]
  }

  #mac(parts: readonly Buffer[]): Buffer {
    return createHmac(this.#key.hash, this.#key.secret).update(Buffer.concat(parts)).digest()
  }

  #denial(tail: Buffer): Denial {
    const { name, algorithm } = this.#key
    const error = tail.readUInt16BE(0)
    if (error === BADTIME) {
      const seconds =
        tail.length === 10 ? Math.abs(tail.readUIntBE(4, 6) - this.#signedAtSeconds) : `over ${FUDGE_SECONDS}`
      return new Denial(
        'clock',
        `the clocks of this host and the server differ by ${seconds} s: set them right`,
      )
    }
    let why = `refuses the key ${name} (TSIG error ${error})`
    if (error === BADSIG) why = `has another secret for the key ${name} (BADSIG)`
    if (error === BADKEY)
      why = `accepts no key ${name} with the algorithm ${algorithm} for this request (BADKEY)`
    return new Denial(
      'credentials',
      `the server ${why}: compare the key file with the server's configuration`,
    )
  }
}

function readSignature(bytes: Buffer, { data, end }: RawRecord): Signature {
  const at = readName(bytes, data, true).end
  const macEnd = at + 10 > end ? end : at + 10 + bytes.readUInt16BE(at + 8)
  if (macEnd + 6 > end) throw new DnsWireError('its signature is cut off')
  return {
    timers: bytes.subarray(at, at + 8),
    mac: bytes.subarray(at + 10, macEnd),
    originalId: bytes.subarray(macEnd, macEnd + 2),
    tail: bytes.subarray(macEnd + 2, end),
  }
}
