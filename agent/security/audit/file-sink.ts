import { randomBytes } from 'node:crypto'
import { rmSync, writeFileSync } from 'node:fs'
import type { Logger } from 'pino'
import type { AuditConfig } from '../../config/types.ts'
import type { Sink } from './entry.ts'
import { RotatedFile } from './rotated-file.ts'

interface FileSinkCollaborators {
  /** Makes the line that stands for so many lost ones. */
  readonly gapLine: (lost: number) => string
  readonly onLost: () => void
  readonly now: () => number
  readonly log: Logger
}

const BATCH_MS = 50
const BATCH_CHARS = 64 * 1024
const RETRY_MS = 1000
/** Lines wait in memory up to this size while the file cannot be written. */
export const WAITING_CHARS_MAX = 1024 * 1024
const RESERVE_BYTES = 1024 * 1024

/**
 * Writes the audit log to a file. With `stop_record`, lines are written in batches. With `stop_writes`, a line is written before its
 * request is answered, and a reserve file holds room on the disk. A full disk shows only when a line fails, and by then its write
 * has happened. So the reserve is deleted to make room for the writes under way, and writes stop until it can be made again.
 */
export class FileSink implements Sink {
  readonly #options: AuditConfig
  readonly #with: FileSinkCollaborators
  readonly #file: RotatedFile
  readonly #reserve: string | null
  #waiting = ''
  #lost = 0
  #timer: NodeJS.Timeout | undefined
  #problem: string | null = null
  /** When to find out whether the file can be written: at the first use, and after a failure. */
  #tryAt: number | null = Number.NEGATIVE_INFINITY

  constructor(options: AuditConfig, collaborators: FileSinkCollaborators) {
    this.#options = options
    this.#with = collaborators
    this.#file = new RotatedFile(options)
    this.#reserve = options.whenFull === 'stop_writes' ? `${options.file}.reserve` : null
  }

  append(line: string): void {
    const isWell = this.problem() === null
    if (this.#waiting.length < WAITING_CHARS_MAX) this.#waiting += line
    else {
      this.#lost++
      this.#with.onLost()
    }
    const isDue =
      this.#reserve === null
        ? isWell && this.#waiting.length >= Math.min(BATCH_CHARS, this.#options.fileBytesMax / 2)
        : this.#waiting.length === line.length
    if (isDue) this.#flush()
    else this.#flushIn(BATCH_MS)
  }

  problem(): string | null {
    if (this.#tryAt !== null && this.#with.now() >= this.#tryAt) this.#tryFile()
    return this.#problem
  }

  async *newestFirst(): AsyncIterable<readonly string[]> {
    this.#flush()
    yield this.#unwritten().split('\n').reverse()
    yield* this.#file.newestFirst()
  }

  close(): void {
    this.#flush()
    clearTimeout(this.#timer)
    this.#file.close()
  }

  #flushIn(ms: number): void {
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined
      if (this.#problem === null) this.#flush()
      else this.#tryFile()
    }, ms).unref()
  }

  #flush(): void {
    try {
      if (this.#waiting !== '') this.#write()
    } catch (error) {
      this.#fail(error as Error)
    }
  }

  #tryFile(): void {
    try {
      this.#write()
      // Zeros would hold no room on a file system that compresses.
      if (this.#reserve !== null) writeFileSync(this.#reserve, randomBytes(RESERVE_BYTES), { mode: 0o600 })
      if (this.#problem !== null) this.#with.log.info('the audit log is written again')
      this.#problem = null
      this.#tryAt = null
    } catch (error) {
      this.#fail(error as Error)
    }
  }

  #write(): void {
    this.#file.append(this.#unwritten())
    this.#waiting = ''
    this.#lost = 0
  }

  #unwritten(): string {
    return this.#lost === 0 ? this.#waiting : this.#waiting + this.#with.gapLine(this.#lost)
  }

  #fail(error: NodeJS.ErrnoException): void {
    const { file, whenFull } = this.#options
    if (this.#problem === null)
      this.#with.log.error({ file, whenFull, code: error.code }, 'the audit log cannot be written')
    this.#problem = error.code === 'ENOSPC' ? 'its disk is full' : `the file system answers ${error.code}`
    this.#tryAt = this.#with.now() + RETRY_MS
    this.#flushIn(RETRY_MS)
    if (this.#reserve === null) return
    try {
      rmSync(this.#reserve, { force: true })
      this.#write()
    } catch {
      // The lines wait in memory.
    }
  }
}
