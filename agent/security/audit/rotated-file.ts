import {
  closeSync,
  existsSync,
  fstatSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  read,
  readSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { dirname } from 'node:path'
import { promisify } from 'node:util'
import type { AuditConfig } from '../../config/types.ts'

const NEWLINE = 0x0a
const READ_BYTES = 256 * 1024

type Options = Pick<AuditConfig, 'file' | 'fileBytesMax' | 'files'>

/** A file of lines with its older generations `FILE.1`, `FILE.2` and so on. It is created by the first write. */
export class RotatedFile {
  readonly #options: Options
  #open: { readonly fd: number; readonly inode: number } | null = null

  constructor(options: Options) {
    this.#options = options
  }

  /** Appends whole lines, or nothing. @throws the error of the file system */
  append(lines: string): void {
    const { file, fileBytesMax } = this.#options
    const bytes = Buffer.from(lines)
    const { ino, size = 0 } = statSync(file, { throwIfNoEntry: false }) ?? {}
    // Somebody has moved or deleted the file.
    if (ino !== this.#open?.inode) this.close()
    const isFull = size > 0 && size + bytes.length > fileBytesMax && statSync(file).isFile()
    if (isFull) this.#rotate()
    const fd = this.#open?.fd ?? this.#reopen()
    try {
      writeFileSync(fd, bytes)
    } catch (error) {
      ftruncateSync(fd, isFull ? 0 : size)
      this.close()
      throw error
    }
  }

  /** The lines of all generations, the newest first. */
  async *newestFirst(): AsyncIterable<readonly string[]> {
    const opened: number[] = []
    try {
      // All are opened in one turn, so a rotation cannot hide or repeat one.
      for (const path of this.#generations()) if (existsSync(path)) opened.push(openSync(path, 'r'))
      for (const fd of opened) yield* linesBackwards(fd)
    } finally {
      for (const fd of opened) closeSync(fd)
    }
  }

  close(): void {
    const fd = this.#open?.fd
    this.#open = null
    if (fd !== undefined) closeSync(fd)
  }

  #reopen(): number {
    const { file } = this.#options
    mkdirSync(dirname(file), { recursive: true, mode: 0o700 })
    const fd = openSync(file, 'a+', 0o600)
    const { ino, size } = fstatSync(fd)
    this.#open = { fd, inode: ino }
    const last = Buffer.of(NEWLINE)
    if (size > 0) readSync(fd, last, 0, 1, size - 1)
    // A power cut has left half a line, which must not spoil the next one.
    if (last[0] !== NEWLINE) writeFileSync(fd, '\n')
    return fd
  }

  #rotate(): void {
    this.close()
    const all = this.#generations()
    // The shift ends at the first free name, so a rotation that fails again and again deletes nothing more.
    const paths = all.slice(0, all.findIndex((path) => !existsSync(path)) + 1 || undefined)
    for (const [age, path] of [...paths.entries()].toReversed()) {
      const older = paths[age + 1]
      if (older !== undefined) renameSync(path, older)
    }
  }

  #generations(): readonly string[] {
    const { file, files } = this.#options
    return Array.from({ length: files }, (_, age) => (age === 0 ? file : `${file}.${age}`))
  }
}

async function* linesBackwards(fd: number): AsyncIterable<readonly string[]> {
  let rest = Buffer.alloc(0)
  for (let end = fstatSync(fd).size; end > 0; end -= READ_BYTES) {
    const start = Math.max(0, end - READ_BYTES)
    const { buffer } = await promisify(read)(fd, Buffer.alloc(end - start), 0, end - start, start)
    const bytes = Buffer.concat([buffer, rest])
    const whole = start === 0 ? 0 : bytes.indexOf(NEWLINE) + 1
    rest = bytes.subarray(0, whole)
    yield bytes.toString('utf8', whole).split('\n').reverse()
  }
}
