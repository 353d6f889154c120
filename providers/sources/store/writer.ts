import { createHash } from 'node:crypto'
import { countGarbage } from '../../../runtime/garbage.ts'
import { SerialQueue } from '../../../runtime/serial-queue.ts'
import type { BlobWriter, Content, StoredBlob } from '../blobs.ts'
import { SourceError } from '../errors.ts'
import { hashOf } from '../manifest.ts'
import { short } from '../source.ts'
import { PACK_BLOBS_MAX, PACK_BYTES, type PackFile, SMALL_BYTES_MAX } from './pack.ts'
import type { Packs } from './packs.ts'

interface WriterOptions {
  /** Of one blob. */
  readonly bytesMax: number
  /** Hears of the first `close`. */
  readonly closed: () => void
}

/** Gathers small blobs in memory and writes them as packs. Several `add` may be under way at once. */
export class PackWriter implements BlobWriter {
  readonly #packs: Packs
  readonly #options: WriterOptions
  readonly #flushes = new SerialQueue()
  /** The small blobs that are in no pack yet. After a write has failed they wait for the next. */
  readonly #waiting = new Map<string, Buffer>()
  #waitingBytes = 0
  #isClosed = false

  constructor(packs: Packs, options: WriterOptions) {
    this.#packs = packs
    this.#options = options
  }

  async add(content: Content, expected?: string): Promise<StoredBlob> {
    this.#demandOpen()
    const pieces: Buffer[] = []
    let bytes = 0
    let large: LargeBlob | null = null
    try {
      for await (const piece of content) {
        bytes += piece.length
        if (bytes > this.#options.bytesMax)
          throw new SourceError(
            'SRC_REFUSED',
            `a file has more than ${this.#options.bytesMax / 2 ** 20} MiB; the setting files.size_max_mb allows more`,
          )
        if (bytes <= SMALL_BYTES_MAX) {
          // A copy, because the piece may be a part of a large buffer, or of one that is used again.
          pieces.push(Buffer.from(piece))
          continue
        }
        large ??= new LargeBlob(this.#packs.begin())
        for (const next of [...pieces.splice(0), piece]) await large.write(next)
      }
      if (large === null)
        return await this.#addSmall(
          pieces.length === 1 ? (pieces[0] as Buffer) : Buffer.concat(pieces),
          expected,
        )
      const stored = checked({ hash: large.digest(), bytes }, expected)
      this.#demandOpen()
      if (!this.#packs.use(stored.hash)) this.#packs.add(await large.finish(stored), [stored])
      return stored
    } finally {
      await large?.discard()
    }
  }

  flush(): Promise<void> {
    return this.#flushes.run(async () => {
      this.#demandOpen()
      if (this.#waiting.size > 0) await this.#writePack()
    })
  }

  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    await this.#flushes.idle
    this.#waiting.clear()
    this.#options.closed()
  }

  async #addSmall(content: Buffer, expected: string | undefined): Promise<StoredBlob> {
    const stored = checked({ hash: hashOf(content), bytes: content.length }, expected)
    if (this.#packs.use(stored.hash) || this.#waiting.has(stored.hash)) return stored
    while (this.#isFull()) await this.#flushes.run(() => (this.#isFull() ? this.#writePack() : undefined))
    this.#demandOpen()
    if (!this.#waiting.has(stored.hash)) this.#waitingBytes += content.length
    this.#waiting.set(stored.hash, content)
    return stored
  }

  #isFull(): boolean {
    return !this.#isClosed && (this.#waitingBytes >= PACK_BYTES || this.#waiting.size >= PACK_BLOBS_MAX)
  }

  async #writePack(): Promise<void> {
    const blobs = Array.from(this.#waiting, ([hash, { length }]) => ({ hash, bytes: length }))
    const file = this.#packs.begin()
    await file.finish([...this.#waiting.values()], blobs).finally(() => file.discard())
    this.#packs.add(file.path, blobs)
    for (const { hash, bytes } of blobs) {
      this.#waiting.delete(hash)
      this.#waitingBytes -= bytes
    }
  }

  #demandOpen(): void {
    if (this.#isClosed) throw new SourceError('SRC_FAILED', 'the upload or download has been given up')
  }
}

/** Fills one buffer while the disk takes the other. */
class LargeBlob {
  readonly #file: PackFile
  readonly #digest = createHash('sha256')
  #buffer: Buffer = Buffer.allocUnsafe(SMALL_BYTES_MAX)
  #other: Buffer = Buffer.allocUnsafe(SMALL_BYTES_MAX)
  #filled = 0
  #written: Promise<void> = Promise.resolve()

  constructor(file: PackFile) {
    this.#file = file
  }

  async write(piece: Uint8Array): Promise<void> {
    countGarbage(piece.length)
    for (let at = 0; at < piece.length;) {
      const part = piece.subarray(at, at + this.#buffer.length - this.#filled)
      this.#digest.update(part)
      this.#buffer.set(part, this.#filled)
      this.#filled += part.length
      at += part.length
      if (this.#filled < this.#buffer.length) return
      await this.#written
      this.#written = this.#file.append(this.#buffer)
      // It is awaited later.
      this.#written.catch(() => {})
      ;[this.#buffer, this.#other, this.#filled] = [this.#other, this.#buffer, 0]
    }
  }

  digest(): string {
    return this.#digest.digest('hex')
  }

  /** Answers the path of the pack. */
  async finish(stored: StoredBlob): Promise<string> {
    await this.#written
    await this.#file.finish([this.#buffer.subarray(0, this.#filled)], [stored])
    return this.#file.path
  }

  async discard(): Promise<void> {
    await this.#written.catch(() => {})
    await this.#file.discard()
  }
}

function checked(stored: StoredBlob, expected: string | undefined): StoredBlob {
  if (expected === undefined || stored.hash === expected) return stored
  throw new SourceError('SRC_FAILED', `the content of the blob ${short(expected)} has changed on its way`)
}
