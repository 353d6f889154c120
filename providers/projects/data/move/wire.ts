import type { Socket } from 'node:net'
import { promisify } from 'node:util'
import { messageOf } from '../../../../runtime/errors.ts'
import { fieldsOf, parseJson } from '../../../../runtime/json.ts'
import { ProjectError } from '../../errors.ts'
import type { DataPlace } from '../../project.ts'
import { ByteReader } from '../byte-reader.ts'
import { STALL_MS } from '../storage.ts'

/*
 * The target of a move opens a socket to the source for each request. Both send frames: a byte for the kind, four for the length,
 * and the body. The source sends any number of data frames, and then a result or an error, so a stream that breaks off is never
 * taken for a whole one.
 */

/** Names the protocol. An incompatible one gets another name. */
export const PURPOSE = 'project-data/1'

/** A data item as the source has it. */
export interface Part {
  readonly key: string
  readonly place: DataPlace
  readonly isFile: boolean
  /** Its size, or as much as could be counted in time; 0 unless it was asked for. */
  readonly bytes: number
  /** The part that it lies in, and so travels with. */
  readonly within: { readonly key: string; readonly subpath: string } | null
}

/** What the source answers to each kind of request. */
export interface Results {
  /** While the project still runs. */
  readonly measure: readonly Part[]
  readonly list: readonly Part[]
  /** After the data frames, which hold a tar. */
  readonly send: null
  readonly digest: string
  /** The source has marked its data as outdated. */
  readonly leave: null
}

export interface Request<Kind extends keyof Results = keyof Results> {
  readonly kind: Kind
  readonly project: string
  /** Of the move. */
  readonly id: string
  /** Of the part, for `send` and `digest`. */
  readonly key?: string
}

export const FRAMES = { request: 1, data: 2, result: 3, error: 4 } as const
const BODY_BYTES_MAX = 1024 * 1024

/** One end of a socket. It destroys the socket once that has been idle for too long. */
export class Wire {
  readonly #socket: Socket
  readonly #reader: ByteReader

  constructor(socket: Socket, stallMs = STALL_MS) {
    this.#socket = socket
    this.#reader = new ByteReader(socket)
    // The next read or write tells of it.
    socket.on('error', () => {})
    socket.setTimeout(stallMs, () => socket.destroy(new Error(`no byte has moved for ${stallMs / 1000} s`)))
  }

  /** Resolves when the system has taken the frame. */
  async write(kind: number, body: Buffer): Promise<void> {
    const head = Buffer.from([kind, 0, 0, 0, 0])
    head.writeUInt32BE(body.length, 1)
    this.#socket.cork()
    this.#socket.write(head)
    const written = promisify<Buffer, void>(this.#socket.write).call(this.#socket, body)
    this.#socket.uncork()
    await written
  }

  writeJson(kind: number, value: unknown): Promise<void> {
    return this.write(kind, Buffer.from(JSON.stringify(value)))
  }

  /** Tells the other end what was thrown, and whether another try could help. */
  writeError(error: unknown): Promise<void> {
    return this.writeJson(FRAMES.error, { message: messageOf(error), isLasting: isLasting(error) })
  }

  /**
   * Yields the bytes of data frames, and returns the JSON of the frame that follows them.
   * @throws ProjectError for an error frame; Error if the socket ends or stalls before
   */
  async *read(): AsyncGenerator<Buffer, unknown> {
    for (;;) {
      const head = await this.#reader.read(5)
      const length = head.readUInt32BE(1)
      if (head[0] === FRAMES.data) {
        yield* this.#reader.pieces(length)
        continue
      }
      if (length > BODY_BYTES_MAX) throw new Error('a frame is too long')
      const value = parseJson((await this.#reader.read(length)).toString())
      if (head[0] !== FRAMES.error) return value
      const { message, isLasting } = fieldsOf(value)
      throw new ProjectError(isLasting === true ? 'PRJ_REFUSED' : 'PRJ_FAILED', String(message))
    }
  }

  /** As `read`, for an answer without data. */
  async readJson(): Promise<unknown> {
    const { done, value } = await this.read().next()
    if (!done) throw new Error('data have come that nobody asked for')
    return value
  }
}

/** Whether another try would end the same way. */
export function isLasting(error: unknown): boolean {
  return error instanceof ProjectError && error.code !== 'PRJ_FAILED'
}
