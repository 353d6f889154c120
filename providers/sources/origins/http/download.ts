import { createHash, type Hash } from 'node:crypto'
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'
import { formatGoDuration } from '../../../../runtime/duration.ts'
import { countGarbage } from '../../../../runtime/garbage.ts'
import { quoted } from '../../entry.ts'
import { SourceError } from '../../errors.ts'

interface DownloadOptions {
  /** What errors call it. */
  readonly name: string
  readonly stallMs: number
  readonly signal: AbortSignal
}

/** An answer whose body is still to come. Reading it throws a SourceError before its end if it is cut or damaged, or stalls. */
export class HttpDownload implements AsyncIterable<Buffer> {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly #message: IncomingMessage
  readonly #options: DownloadOptions
  readonly #checksums: { readonly hash: Hash; readonly hex: string; readonly what: string }[] = []
  #failure: Error | undefined
  #bytes = 0

  constructor(message: IncomingMessage, options: DownloadOptions) {
    this.status = message.statusCode ?? 0
    this.headers = message.headers
    this.#message = message
    this.#options = options
  }

  /** Demands a checksum of the body. `what` completes "it does not match". */
  expect(algorithm: string, hex: string, what: string): void {
    this.#checksums.push({ hash: createHash(algorithm), hex, what })
  }

  /** Tells that the connection has failed. Without that, a body that has no length would seem complete. */
  fail(error: Error): void {
    if (this.#message.complete && !(error instanceof SourceError)) return
    this.#failure ??= error
    this.#message.destroy()
  }

  /** Drops the body. */
  discard(): void {
    this.#message.destroy()
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Buffer> {
    const { name, stallMs, signal } = this.#options
    const stalled = () =>
      this.fail(
        this.#error(`has stalled: nothing came for ${formatGoDuration(stallMs)} after ${this.#progress()}`),
      )
    let timer = setTimeout(stalled, stallMs)
    try {
      for await (const piece of this.#message as AsyncIterable<Buffer>) {
        // The time that the reader takes is not the server's.
        clearTimeout(timer)
        this.#bytes += piece.length
        countGarbage(piece.length)
        for (const { hash } of this.#checksums) hash.update(piece)
        yield piece
        timer = setTimeout(stalled, stallMs)
      }
    } catch (error) {
      this.#failure ??= error as Error
    } finally {
      clearTimeout(timer)
    }
    signal.throwIfAborted()
    if (this.#failure instanceof SourceError) throw this.#failure
    if (this.#failure) throw this.#error(`was cut off after ${this.#progress()}`)
    for (const { hash, hex, what } of this.#checksums)
      if (hash.digest('hex') !== hex)
        throw new SourceError('SRC_FAILED', `${quoted(name)} is damaged: it does not match ${what}`)
  }

  #progress(): string {
    const length = this.headers['content-length']
    return `${this.#bytes}${length === undefined ? '' : ` of ${length}`} bytes`
  }

  #error(what: string): SourceError {
    return new SourceError('SRC_FAILED', `the download of ${quoted(this.#options.name)} ${what}`)
  }
}
