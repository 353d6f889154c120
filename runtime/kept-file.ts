import { readFile } from 'node:fs/promises'
import type { Logger } from 'pino'
import { replaceFile } from './atomic-file.ts'
import { SerialQueue } from './serial-queue.ts'

/** Settings of a {@link KeptFile}. */
interface KeptFileOptions {
  readonly path: string
  /** Changes within this time share one write. */
  readonly throttleMs: number
  /** Pause after a failed write. Default 5,000. */
  readonly retryMs?: number
}

/** A file that mirrors a state in memory. It is written in the background, one write at a time, however often the state changes. */
export class KeptFile {
  readonly path: string
  readonly #throttleMs: number
  readonly #retryMs: number
  readonly #log: Logger
  #render: (() => string) | null = null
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
    this.#render = null
    try {
      await replaceFile(this.path, render(), { makeFolder: true })
    } catch (error) {
      this.#render ??= render
      throw error
    }
  }
}
