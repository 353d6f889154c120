import { Duplex } from 'node:stream'
import type { TrafficUsage } from '../usage.ts'
import { FRAME } from './frames.ts'

/** What a stream needs of its carrier. */
export interface StreamCarrier {
  send(type: number, stream: number, payload?: Buffer): void
  /** The most data that one frame should have now. */
  readonly frameBytes: number
  /** Calls `next` when the connection has room and it is this stream's turn to send one frame of data. */
  whenFree(stream: number, next: () => void): void
  forget(stream: number): void
}

/** What all streams of an agent share. */
type Memory = Pick<TrafficUsage, 'bufferedBytes' | 'wideStreams'>

/** What an end may send before it gets credit. Both ends count on this number, so it never changes. */
const WINDOW_BYTES_MIN = 64 * 1024
/** Enough for 40 MB/s at a round trip of 50 ms. */
const WINDOW_BYTES_MAX = 2 * 1024 * 1024
/** What a frame costs besides its data. Without it a window could hold millions of buffers of one byte. */
const FRAME_COST = 128
/** Beyond this much in all streams of an agent, new ones are `busy`, and one that holds more than its first window is reset. */
export const BUFFERED_BYTES_MAX = 128 * 1024 * 1024
/** Beyond this, windows only shrink. */
const BUFFERED_BYTES_EASY = BUFFERED_BYTES_MAX / 4
/** The windows that have grown share this. The kernel takes the first megabytes at once, so many slow readers all seem fast. */
const WIDE_WINDOWS_BYTES = BUFFERED_BYTES_MAX / 2
const HIGH_WATER_BYTES = 16 * 1024

/**
 * One connection of a client within a carrier. Its reader gives credit only for what it has taken, so a slow reader holds up
 * neither the carrier nor another stream. The window grows while the reader keeps up, and shrinks when the reader falls behind.
 * To destroy the stream before both directions have ended is to reset it.
 */
export class CarriedStream extends Duplex {
  readonly id: number
  readonly #carrier: StreamCarrier
  readonly #usage: Memory
  #credit = WINDOW_BYTES_MIN
  #awaitsCredit: (() => void) | null = null
  #window = WINDOW_BYTES_MIN
  /** What the other end may still send. One frame may overdraw it. */
  #granted = WINDOW_BYTES_MIN
  #buffered = 0
  #fellBehind = false
  #hasFin = false
  #isKnownThere = true

  constructor(id: number, carrier: StreamCarrier, usage: Memory) {
    super({ highWaterMark: HIGH_WATER_BYTES })
    this.id = id
    this.#carrier = carrier
    this.#usage = usage
  }

  /** Takes a piece of a data frame. */
  takeData(piece: Buffer, isFirst: boolean): void {
    const isOverdrawn = isFirst && this.#granted <= 0
    const isTooMuch = this.#usage.bufferedBytes > BUFFERED_BYTES_MAX && this.#buffered > 2 * WINDOW_BYTES_MIN
    if (this.#hasFin || isOverdrawn || isTooMuch) {
      this.destroy()
      return
    }
    this.#granted -= piece.length + (isFirst ? FRAME_COST : 0)
    const keepsUp = this.push(compact(piece))
    this.#account()
    if (keepsUp) this.#grant()
    else if (this.#buffered > this.#window / 2) this.#fellBehind = true
  }

  takeFin(): void {
    this.#hasFin = true
    this.push(null)
  }

  takeCredit(bytes: number): void {
    this.#credit += bytes
    const next = this.#credit > 0 ? this.#awaitsCredit : null
    if (next === null) return
    this.#awaitsCredit = null
    this.#carrier.whenFree(this.id, next)
  }

  /** The other end has reset the stream, or is gone. */
  takeReset(): void {
    this.#isKnownThere = false
    this.destroy()
  }

  /** The carrier has ended. A stream that is complete still delivers what it holds. */
  takeLoss(): void {
    if (!this.#hasFin || !this.writableFinished) this.takeReset()
  }

  override _read(): void {
    if (this.#buffered === 0) return
    // The stream asks for more just before it hands out the chunk that makes room.
    process.nextTick(() => {
      this.#account()
      this.#grant()
    })
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: () => void): void {
    const send = (): void => {
      if (this.destroyed) return
      const data = chunk.subarray(0, this.#carrier.frameBytes)
      this.#credit -= data.length + FRAME_COST
      this.#carrier.send(FRAME.data, this.id, data)
      if (data.length < chunk.length) this._write(chunk.subarray(data.length), _encoding, done)
      else done()
    }
    if (chunk.length === 0) done()
    else if (this.#credit > 0) this.#carrier.whenFree(this.id, send)
    else this.#awaitsCredit = send
  }

  override _final(done: () => void): void {
    this.#carrier.send(FRAME.fin, this.id)
    done()
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    if (this.#isKnownThere && !(this.#hasFin && this.writableFinished))
      this.#carrier.send(FRAME.reset, this.id)
    this.#carrier.forget(this.id)
    this.#resize(WINDOW_BYTES_MIN)
    this.#account()
    done(error)
  }

  #account(): void {
    const buffered = this.destroyed ? 0 : this.readableLength
    this.#usage.bufferedBytes += buffered - this.#buffered
    this.#buffered = buffered
  }

  #resize(bytes: number): void {
    const window = Math.max(WINDOW_BYTES_MIN, Math.min(WINDOW_BYTES_MAX, Math.floor(bytes)))
    this.#usage.wideStreams += Number(window > WINDOW_BYTES_MIN) - Number(this.#window > WINDOW_BYTES_MIN)
    this.#window = window
  }

  /** Gives credit once half of the window is used, so that small messages cost no frames of their own. */
  #grant(): void {
    if (this.destroyed || this.#hasFin || this.#granted > this.#window / 2) return
    const shrinks = this.#fellBehind || this.#usage.bufferedBytes > BUFFERED_BYTES_EASY
    const share = WIDE_WINDOWS_BYTES / Math.max(1, this.#usage.wideStreams)
    this.#resize(Math.min(share, this.#window * (shrinks ? 0.5 : 2)))
    this.#fellBehind = false
    const more = this.#window - this.#granted
    if (more <= 0) return
    this.#granted += more
    const payload = Buffer.allocUnsafe(4)
    payload.writeUInt32BE(more)
    this.#carrier.send(FRAME.credit, this.id, payload)
  }
}

/** Node reads into buffers of 64 KiB. A few bytes that wait for a slow reader would each keep a whole one, which no bound counts. */
function compact(piece: Buffer): Buffer {
  if (piece.length * 8 >= piece.buffer.byteLength) return piece
  const copy = Buffer.allocUnsafeSlow(piece.length)
  piece.copy(copy)
  return copy
}
