import type { Socket } from 'node:net'
import { type PlainRequest, RequestReader } from './request.ts'

/** A connection holds no more than this, so it needs no share of the bounds on transfers. */
export const FAST_PATH_BYTES_MAX = 16 * 1024

/** What a connection needs from its server. */
export interface FastPathHost {
  /** The whole answer, one character for each byte. Null: nothing has changed, and the general server must answer. Never rejects. */
  answer(request: PlainRequest, body: Buffer, client: FastPathClient): Promise<string | null>
  /** Gives the socket to the general server. */
  general(socket: Socket): void
  readonly isClosing: boolean
}

/** Who asks. `gone` aborts when the connection closes. */
export interface FastPathClient {
  readonly socket: Socket
  readonly gone: AbortSignal
}

/**
 * Answers plain requests one after the other. At the first other one it gives the socket to the general server for good, with all
 * bytes from the beginning of that request. So the two never have to agree on where an unusual request ends.
 */
export class FastPathConnection implements FastPathClient {
  readonly socket: Socket
  readonly #host: FastPathHost
  readonly #reader = new RequestReader()
  #gone: AbortController | undefined
  /** What has arrived and is not answered yet, the request under way included. */
  #bytes: Buffer | null = null
  #isBusy = false
  #hasAnswered = false
  #waitedMs = 0

  constructor(socket: Socket, host: FastPathHost) {
    this.socket = socket
    this.#host = host
    socket.on('data', this.#received).on('end', this.#ended)
    socket.on('error', this.#closed).on('close', this.#closed)
  }

  get gone(): AbortSignal {
    this.#gone ??= new AbortController()
    return this.#gone.signal
  }

  /** Time has passed. A client that is slow to ask goes to the general server, which has the timeouts for that. */
  age(ms: number, idleMsMax: number): void {
    if (this.#isBusy) return
    this.#waitedMs += ms
    if (this.#hasAnswered && this.#bytes === null) {
      if (this.#waitedMs > idleMsMax + ms) this.socket.destroy()
    } else if (this.#waitedMs > ms) this.#handOver()
  }

  /** The server closes. A request under way gets its answer first. */
  close(): void {
    if (this.#isBusy) return
    if (this.#bytes === null) this.socket.destroy()
    else this.#handOver()
  }

  readonly #received = (chunk: Buffer): void => {
    if (this.#bytes === null) this.#waitedMs = 0
    this.#bytes = this.#bytes === null ? chunk : Buffer.concat([this.#bytes, chunk])
    if (!this.#isBusy) this.#begin(this.#bytes)
    else if (this.#bytes.length > FAST_PATH_BYTES_MAX) this.socket.pause()
  }

  readonly #ended = (): void => this.socket.destroySoon()

  readonly #closed = (): void => this.#gone?.abort()

  #begin(bytes: Buffer): void {
    // A client that does not read its answers must not be read either. The general server sees to that.
    const request = this.socket.writableLength === 0 ? this.#reader.read(bytes) : null
    if (request === null || request.length > FAST_PATH_BYTES_MAX || request.length < bytes.length)
      this.#handOver()
    else if (request.length === bytes.length) {
      this.#isBusy = true
      void this.#host
        .answer(request, bytes.subarray(request.bodyAt), this)
        .then((answer) => this.#finish(request.length, answer))
    }
  }

  #finish(length: number, answer: string | null): void {
    this.#isBusy = false
    if (!this.socket.writable) return
    if (answer !== null) {
      this.#hasAnswered = true
      this.#bytes = this.#bytes !== null && this.#bytes.length > length ? this.#bytes.subarray(length) : null
      this.socket.write(answer, 'latin1')
    }
    if (answer !== null && this.#host.isClosing) this.socket.off('data', this.#received).destroySoon()
    else if (this.#bytes !== null) this.#handOver()
  }

  #handOver(): void {
    const { socket } = this
    socket.pause().off('data', this.#received).off('end', this.#ended)
    const unread: Buffer[] = this.#bytes === null ? [] : [this.#bytes]
    while (socket.readableLength > 0) unread.push(socket.read())
    socket.off('error', this.#closed).off('close', this.#closed).resume()
    this.#host.general(socket)
    // Node's parser reads past the stream from now on, so these bytes must reach it at once.
    if (unread.length > 0) socket.emit('data', Buffer.concat(unread))
  }
}
