import type { StoredBlob } from '../../../../providers/sources/blobs.ts'
import { SourceError } from '../../../../providers/sources/errors.ts'
import { ENTRIES_MAX } from '../../../../providers/sources/manifest.ts'
import { sizeText } from '../../../../runtime/text.ts'
import { lasting } from '../../../../runtime/words.ts'

/** One revision of the largest size may be given up while another comes, and their manifests need room too. */
const REVISIONS = 3
const BLOBS_MAX = REVISIONS * ENTRIES_MAX

interface QuotaOptions {
  /** Of one revision. */
  bytesMax(): number
  /** How long the store keeps a blob that no revision names. */
  readonly keptMs: number
  /** Monotonic milliseconds. */
  now(): number
}

/** Bounds what uploads that were never committed occupy on this host. */
export class UploadQuota {
  readonly #options: QuotaOptions
  /** By source and hash, the oldest first. */
  readonly #blobs = new Map<string, { readonly bytes: number; readonly untilMs: number }>()
  #bytes = 0

  constructor(options: QuotaOptions) {
    this.#options = options
  }

  /** Whether these would fit now, so that a refusal comes before a long upload. @throws SourceError `SRC_BUSY` */
  check(blobs: number, bytes: number): void {
    const nowMs = this.#options.now()
    for (const [key, { untilMs }] of this.#blobs) {
      if (untilMs > nowMs) break
      this.#forget(key)
    }
    const bytesMax = REVISIONS * this.#options.bytesMax()
    if (this.#bytes + bytes <= bytesMax && this.#blobs.size + blobs <= BLOBS_MAX) return
    throw new SourceError(
      'SRC_BUSY',
      `this host holds ${sizeText(this.#bytes)} of pushes that have not ended, and has no room for more; finish one of them, push to another host, or wait up to ${lasting(this.#options.keptMs)}`,
    )
  }

  /** Counts a blob while `write` runs, and afterwards if it succeeds. @throws as `check`; what `write` throws */
  async spend(name: string, { hash, bytes }: StoredBlob, write: () => Promise<unknown>): Promise<void> {
    this.check(1, bytes)
    this.#bytes += bytes
    try {
      await write()
    } catch (error) {
      this.#bytes -= bytes
      throw error
    }
    const key = `${name}/${hash}`
    this.#forget(key)
    this.#blobs.set(key, { bytes, untilMs: this.#options.now() + this.#options.keptMs })
  }

  /** For blobs that somebody has asked about, because the store then keeps them anew. */
  renewAll(name: string, hashes: Iterable<string>): void {
    if (this.#blobs.size === 0) return
    const untilMs = this.#options.now() + this.#options.keptMs
    for (const hash of hashes) {
      const key = `${name}/${hash}`
      const blob = this.#blobs.get(key)
      if (blob !== undefined && this.#blobs.delete(key)) this.#blobs.set(key, { bytes: blob.bytes, untilMs })
    }
  }

  /** For the blobs that a revision names now. */
  releaseAll(name: string, hashes: Iterable<string>): void {
    for (const hash of hashes) {
      if (this.#blobs.size === 0) return
      this.#forget(`${name}/${hash}`)
    }
  }

  #forget(key: string): void {
    this.#bytes -= this.#blobs.get(key)?.bytes ?? 0
    this.#blobs.delete(key)
  }
}
