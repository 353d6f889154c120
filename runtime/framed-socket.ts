import type { Socket } from 'node:net'
import { promisify } from 'node:util'
import { ByteReader } from './byte-reader.ts'
import { fieldsOf, parseJson } from './json.ts'

/*
 * How bulk travels between hosts. A frame is a byte for the kind, four for the length, and the body. A sender sends any number of
 * data frames, and then a result or an error in JSON, so a stream that breaks off is never taken for a whole one.
 */

export const FRAMES = { request: 1, data: 2, result: 3, error: 4 } as const
const BODY_BYTES_MAX = 1024 * 1024

/** Makes what a reader throws out of the fields of an error frame. */
type ErrorOf = (fields: Readonly<Record<string, unknown>>) => Error

/** What goes before a body of so many bytes. */
export function frameHead(kind: number, bytes: number): Buffer {
  const head = Buffer.from([kind, 0, 0, 0, 0])
  head.writeUInt32BE(bytes, 1)
  return head
}

/**
 * Yields the bytes of data frames, and returns the JSON of the frame that follows them.
 * @throws what `errorOf` makes of an error frame; Error if the stream ends before; what the stream throws
 */
export async function* readFrames(reader: ByteReader, errorOf: ErrorOf): AsyncGenerator<Buffer, unknown> {
  for (;;) {
    const head = await reader.read(5)
    const length = head.readUInt32BE(1)
    if (head[0] === FRAMES.data) {
      yield* reader.pieces(length)
      continue
    }
    if (length > BODY_BYTES_MAX) throw new Error('a frame is too long')
    const value = parseJson((await reader.read(length)).toString())
    if (head[0] !== FRAMES.error) return value
    throw errorOf(fieldsOf(value))
  }
}

/** One end of a socket. It destroys the socket once that has been idle for too long. */
export class FramedSocket {
  /** What arrives, for those who read the frames themselves. */
  readonly reader: ByteReader
  readonly #socket: Socket
  readonly #errorOf: ErrorOf

  constructor(socket: Socket, stallMs: number, errorOf: ErrorOf) {
    this.reader = new ByteReader(socket)
    this.#socket = socket
    this.#errorOf = errorOf
    // The next read or write tells of it.
    socket.on('error', () => {})
    socket.setTimeout(stallMs, () => socket.destroy(new Error(`no byte has moved for ${stallMs / 1000} s`)))
  }

  /** Resolves when the system has taken the frame. */
  async write(kind: number, body: Buffer): Promise<void> {
    this.#socket.cork()
    this.#socket.write(frameHead(kind, body.length))
    const written = this.writeEncoded(body)
    this.#socket.uncork()
    await written
  }

  writeJson(kind: number, value: unknown): Promise<void> {
    return this.write(kind, Buffer.from(JSON.stringify(value)))
  }

  /** As `write`, for bytes that have their heads already. */
  writeEncoded(bytes: Buffer): Promise<void> {
    return promisify<Buffer, void>(this.#socket.write).call(this.#socket, bytes)
  }

  /** As `readFrames`. It also throws if the socket stalls. */
  read(): AsyncGenerator<Buffer, unknown> {
    return readFrames(this.reader, this.#errorOf)
  }

  /** As `read`, for an answer without data. */
  async readJson(): Promise<unknown> {
    const { done, value } = await this.read().next()
    if (!done) throw new Error('data have come that nobody asked for')
    return value
  }
}
