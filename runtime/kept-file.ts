import { hash } from 'node:crypto'
import { readFile, writeFile } from 'node:fs/promises'
import type { Logger } from 'pino'
import { exists, replaceFile } from './atomic-file.ts'
import { SerialQueue } from './serial-queue.ts'

/** Settings of a {@link KeptFile}. */
interface KeptFileOptions {
  readonly path: string
  /** Changes within this time share one write. */
  readonly throttleMs: number
  /** Pause after a failed write. Default 5,000. */
  readonly retryMs?: number
}

/**
 * A file that mirrors a state in memory. It is written in the background, one write at a time, however often the state changes,
 * and not again with the same text.
 */
export class KeptFile {
  readonly path: string
  readonly #throttleMs: number
  readonly #retryMs: number
  readonly #log: Logger
  #render: (() => string) | null = null
  #mustSync = false
  /** The last write, if it succeeded. `digest` is null unless it was synced. */
  #written: { readonly digest: string | null; readonly bytes: number } | null = null
  #timer: NodeJS.Timeout | null = null
  readonly #writes = new SerialQueue()

  constructor(options: KeptFileOptions, collaborators: { readonly log: Logger }) {
    this.path = options.path
    this.#throttleMs = options.throttleMs
    this.#retryMs = options.retryMs ?? 5000
    this.#log = collaborators.log
  }

  /**
   * Hands the text of the last run to `take`, if there is a file. If it cannot be read or `take` throws, this answers false and
   * logs `warning`.
   */
  async load(take: (text: string) => void, warning: string): Promise<boolean> {
    try {
      take(await readFile(this.path, 'utf8'))
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return true
      this.#log.warn({ err: error }, warning)
      return false
    }
    return true
  }

  /** Schedules a write. `render` is called when the write begins. A failure is logged and tried again. */
  save(render: () => string): void {
    this.#mustSync = true
    this.refresh(render)
  }

  /**
   * As `save`, for JSON that changes all the time and need only survive the end of this process. It overwrites the file without
   * a sync, so the kernel writes many versions to the disk as one. A power cut may leave the file damaged.
   */
  refresh(render: () => string): void {
    this.#render = render
    this.#schedule(this.#throttleMs)
  }

  /** Resolves when everything saved so far is on disk. @throws the error of the file system; the write is tried again all the same */
  async flush(): Promise<void> {
    if (this.#timer) clearTimeout(this.#timer)
    this.#timer = null
    try {
      await this.#writes.run(() => this.#write())
    } catch (error) {
      this.#log.error({ err: error, file: this.path }, `cannot write ${this.path}, trying again`)
      // Even though the caller is told: the state in memory stays as it is, so it has to reach the disk as soon as possible.
      this.#schedule(this.#retryMs)
      throw error
    }
  }

  #schedule(ms: number): void {
    this.#timer ??= setTimeout(() => {
      this.#timer = null
      this.flush().catch(() => undefined)
    }, ms).unref()
  }

  async #write(): Promise<void> {
    const render = this.#render
    if (!render) return
    const before = this.#written
    const mustSync = this.#mustSync
    this.#render = null
    this.#mustSync = false
    this.#written = null
    try {
      const text = Buffer.from(render())
      if (before !== null && !mustSync) {
        // Blanks cover the rest of a longer text: between a write and a truncation the file would be damaged.
        const padded = Buffer.concat([text, Buffer.alloc(Math.max(0, before.bytes - text.length), ' ')])
        await writeFile(this.path, padded, { flag: 'r+' })
        this.#written = { digest: null, bytes: padded.length }
        return
      }
      const digest = hash('sha256', text)
      const isThere = digest === before?.digest && (await exists(this.path))
      if (!isThere) await replaceFile(this.path, text, { makeFolder: true })
      this.#written = { digest, bytes: text.length }
    } catch (error) {
      this.#render ??= render
      throw error
    }
  }
}
