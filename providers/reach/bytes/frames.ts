/**
 * The frames of a carrier. Each has a header of 8 bytes, in network order: type (1), length of the payload (3), stream (4).
 * A reader skips types that it does not know.
 */
export const FRAME = Object.freeze({
  /** From the caller: the request, as JSON. */
  open: 1,
  /** From the owner: one byte. 0 accepts the stream; any other refuses and ends it. */
  answer: 2,
  data: 3,
  /** The sender has no more data. */
  fin: 4,
  reset: 5,
  /** Four bytes: how much more the other end may send. */
  credit: 6,
  /** Each gets a pong, in order. */
  ping: 7,
  pong: 8,
})

export const PAYLOAD_BYTES_MAX = 64 * 1024
const HEADER_BYTES = 8
const NOTHING = Buffer.alloc(0)

/** The header of a frame. */
export function frameHeader(type: number, stream: number, length: number): Buffer {
  const header = Buffer.allocUnsafe(HEADER_BYTES)
  header.writeUInt8(type, 0)
  header.writeUIntBE(length, 1, 3)
  header.writeUInt32BE(stream, 4)
  return header
}

/** Who takes the frames. */
export interface FrameHandler {
  /** A piece of a data frame, as soon as it arrives. */
  data(stream: number, piece: Buffer, isFirst: boolean): void
  /** Any other frame, whole. */
  control(type: number, stream: number, payload: Buffer): void
}

/** Cuts bytes into frames, wherever the chunks end. It copies no data. */
export class FrameReader {
  readonly #handler: FrameHandler
  /** The beginning of a header, or of a frame without data. */
  #rest: Buffer = NOTHING
  #stream = 0
  #dataLeft = 0
  #isFirst = false

  constructor(handler: FrameHandler) {
    this.#handler = handler
  }

  /** @throws RangeError for a frame that is too long, after which no more can be read; and what the handler throws */
  read(chunk: Buffer): void {
    const bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk])
    let at = 0
    while (at < bytes.length) {
      const used = this.#dataLeft > 0 ? this.#piece(bytes, at) : this.#frame(bytes, at)
      if (used === 0) break
      at += used
    }
    this.#rest = at === bytes.length ? NOTHING : bytes.subarray(at)
  }

  #piece(bytes: Buffer, at: number): number {
    const piece = bytes.subarray(at, at + this.#dataLeft)
    const isFirst = this.#isFirst
    this.#dataLeft -= piece.length
    this.#isFirst = false
    this.#handler.data(this.#stream, piece, isFirst)
    return piece.length
  }

  /** Answers how many bytes it has used; 0 if it needs more. */
  #frame(bytes: Buffer, at: number): number {
    if (bytes.length - at < HEADER_BYTES) return 0
    const type = bytes.readUInt8(at)
    const length = bytes.readUIntBE(at + 1, 3)
    if (length > PAYLOAD_BYTES_MAX) throw new RangeError(`a frame has ${length} bytes`)
    this.#stream = bytes.readUInt32BE(at + 4)
    if (type === FRAME.data) {
      this.#dataLeft = length
      this.#isFirst = true
      return HEADER_BYTES
    }
    const end = at + HEADER_BYTES + length
    if (end > bytes.length) return 0
    this.#handler.control(type, this.#stream, bytes.subarray(at + HEADER_BYTES, end))
    return end - at
  }
}
