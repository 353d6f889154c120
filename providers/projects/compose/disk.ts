import { opendirSync, readFileSync, readlinkSync, realpathSync, type Stats, statSync } from 'node:fs'
import { isAbsolute, join, posix, relative, resolve } from 'node:path'
import { decodeText, EncodingError } from '../../../runtime/encoding.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { compareText } from '../../../runtime/text.ts'
import { ProjectError } from '../errors.ts'
import type { ProjectFile } from '../version.ts'
import { BOUNDS, isPlainPath, kib, SHIP_LESS } from './bounds.ts'
import { pathBelow } from './mounts.ts'
import { printable, remarkLine } from './remark.ts'

/** Stands in a folder without files, since a bundle has only files. */
const KEEP = '.keep'
const PLACEHOLDERS = new Set([KEEP, '.gitkeep', '.gitignore', '.DS_Store'])
const EMPTY_FOLDERS_MAX = 100

/** The error for files that cannot be shipped. */
export function refusal(where: string, message: string, remedy: string): ProjectError {
  const remark = { where: printable(where), message: printable(message), remedy }
  return new ProjectError('PRJ_REFUSED', remarkLine(remark))
}

/** Gathers files of the caller's machine, and stops as soon as they are too many. Paths are relative to the folder of the project. */
export class Gathering {
  readonly #folder: string
  /** By absolute path. */
  readonly #files = new Map<string, { readonly bytes: Buffer; readonly isExecutable: boolean }>()
  #bytes = 0
  /** How many folders above the project's the paths lead. */
  #height = 0

  /** @param folder absolute */
  constructor(folder: string) {
    this.#folder = folder
  }

  /** Takes a file that Compose reads, as UTF-8, and answers its text; null if there is none. @throws ProjectError */
  text(path: string): string | null {
    const file = this.#reach(path)
    const stats = statOf(file, '')
    // A folder .env is an environment of Python, which Compose passes over too.
    if (stats === null || stats.isDirectory()) return null
    try {
      const saved = decodeText(this.#take(file, stats, ''))
      // Compose would read an env file whose lines end with CR as one line.
      const text = saved.includes('\n') ? saved : saved.replaceAll('\r', '\n')
      this.#files.set(file, { bytes: Buffer.from(text), isExecutable: false })
      return text
    } catch (error) {
      throw error instanceof EncodingError ? refusal(path, error.message, '') : error
    }
  }

  /**
   * Takes a file, or a folder with all in it; nothing if there is none.
   * @param where the line that names it
   * @param data the folders whose content stays here
   * @throws ProjectError
   */
  ship(path: string, where: string, data: readonly string[]): void {
    const top = this.#reach(path)
    const left = new Set(data.map((each) => resolve(this.#folder, each)))
    const walk = (file: string, stats: Stats, above: readonly string[]): void => {
      if (!stats.isDirectory()) {
        this.#take(file, stats, where)
        return
      }
      const real = realpathSync(file)
      if (above.includes(real)) throw refusal(where, `the link "${file}" leads in a circle`, 'remove it')
      let isEmpty = true
      for (const entry of left.has(file) ? [] : entriesIn(file, where)) {
        if (entry.name === '.git') continue
        const inner = join(file, entry.name)
        const found = statOf(inner, where)
        if (entry.isSymbolicLink() && (found === null || !staysIn(top, inner))) {
          const remedy = 'put a copy in its place, or bind its target as a volume of its own'
          throw refusal(where, `the link "${inner}" leads to nothing within the shipped folder`, remedy)
        }
        if (found === null) throw refusal(where, `the name of "${inner}" cannot be read`, 'rename it')
        walk(inner, found, [...above, real])
        isEmpty = false
      }
      if (isEmpty) this.#add(join(file, KEEP), Buffer.alloc(0), false, where)
    }
    const stats = statOf(top, where)
    if (stats !== null) walk(top, stats, [])
  }

  /** Whether a path is a regular file, or a link to one. What is hidden from the caller is none. */
  isFile(path: string): boolean {
    try {
      return statSync(resolve(this.#folder, path)).isFile()
    } catch {
      return false
    }
  }

  /** The path of a file in the bundle. Ask after the last one is taken. */
  inBundle(path: string): string {
    return relative(resolve(this.#folder, '../'.repeat(this.#height)), resolve(this.#folder, path))
  }

  /** All that was taken, sorted. */
  get files(): readonly ProjectFile[] {
    return [...this.#files]
      .map(([file, { bytes, isExecutable }]) => ({
        path: this.inBundle(file),
        base64: bytes.toString('base64'),
        ...(isExecutable && { isExecutable }),
      }))
      .sort((a, b) => compareText(a.path, b.path))
  }

  #reach(path: string): string {
    this.#height = Math.max(
      this.#height,
      posix
        .normalize(path)
        .split('/')
        .filter((name) => name === '..').length,
    )
    return resolve(this.#folder, path)
  }

  #take(file: string, stats: Stats, where: string): Buffer {
    const known = this.#files.get(file)
    if (known !== undefined) return known.bytes
    if (!stats.isFile())
      throw refusal(where, `"${file}" is no regular file`, 'bind it by an absolute path, or remove it')
    if (this.#bytes + stats.size > BOUNDS.bytes)
      throw refusal(
        where,
        `with "${file}" the project has more than ${kib(BOUNDS.bytes)} of files`,
        SHIP_LESS,
      )
    const bytes = attempt(file, where, () => readFileSync(file))
    this.#add(file, bytes, (stats.mode & 0o111) !== 0, where)
    return bytes
  }

  #add(file: string, bytes: Buffer, isExecutable: boolean, where: string): void {
    if (!isPlainPath(file.slice(1)))
      throw refusal(where, `the name of "${file}" is too long, or has control characters`, 'rename it')
    this.#files.set(file, { bytes, isExecutable })
    this.#bytes += bytes.length
    if (this.#files.size > BOUNDS.files)
      throw refusal(where, `the project has more than ${BOUNDS.files} files`, SHIP_LESS)
  }
}

/** Whether a folder holds anything but empty folders and their placeholders. One that the caller cannot read is taken to. */
export function holdsFiles(folder: string): boolean {
  const folders = [folder]
  try {
    if (statOf(folder, '') === null) return false
    for (const each of folders) {
      for (const entry of entriesIn(each, '')) {
        if (!entry.isDirectory() && !PLACEHOLDERS.has(entry.name)) return true
        if (entry.isDirectory() && folders.push(join(each, entry.name)) > EMPTY_FOLDERS_MAX) return true
      }
    }
    return false
  } catch (error) {
    if (error instanceof ProjectError) return true
    throw error
  }
}

/** Follows links. Null if nothing is there. @throws ProjectError */
export function statOf(file: string, where: string): Stats | null {
  return attempt(file, where, () => {
    try {
      return statSync(file)
    } catch (error) {
      if (['ENOENT', 'ENOTDIR'].includes((error as NodeJS.ErrnoException).code ?? '')) return null
      throw error
    }
  })
}

/** A container would look for the target of any other link among its own files, so ours must not be shipped in its place. */
function staysIn(top: string, link: string): boolean {
  return !isAbsolute(readlinkSync(link)) && pathBelow(realpathSync(top), realpathSync(link)) !== null
}

/** One by one, so that a huge folder is not read to its end. */
function* entriesIn(folder: string, where: string) {
  const opened = attempt(folder, where, () => opendirSync(folder))
  try {
    for (let entry = opened.readSync(); entry !== null; entry = opened.readSync()) yield entry
  } finally {
    opened.closeSync()
  }
}

function attempt<T>(file: string, where: string, read: () => T): T {
  try {
    return read()
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'EACCES')
      throw refusal(where, `you may not read "${file}"`, 'change its rights, or use sudo')
    if (code === 'ELOOP') throw refusal(where, `the link "${file}" leads in a circle`, 'remove it')
    throw refusal(where, `cannot read "${file}": ${messageOf(error)}`, '')
  }
}
