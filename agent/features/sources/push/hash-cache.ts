import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, isAbsolute, join } from 'node:path'
import { crc32 } from 'node:zlib'
import { hashOf } from '../../../../providers/sources/manifest.ts'
import type { FileToPush } from './walk.ts'

/*
 * One file for each pushed folder. After a checksum and the number of rows come the stamps as doubles, the hashes in hex, and the
 * paths. JSON would take as long to read as the folder takes to walk.
 */

const FORMAT = 1
const HEAD_BYTES = 8
const STAMP_FIELDS = 4
const HASH_LENGTH = 64
/** The coarsest timestamps, those of FAT. A second write within so long of the first may leave the stamp as it is. */
const GRAIN_MS = 2_000
const FOLDERS_MAX = 64

/** Where the hashes of the files below `top` are kept; null for a user without a cache folder. */
export function cacheFileOf(top: string, env: Readonly<Record<string, string | undefined>>): string | null {
  const folder = [env.XDG_CACHE_HOME, env.HOME && join(env.HOME, '.cache')].find((each) =>
    isAbsolute(each ?? ''),
  )
  return folder ? join(folder, 'constellation', 'push', hashOf(Buffer.from(top)).slice(0, 32)) : null
}

/** The hashes that an earlier push has computed. A cache that is missing, damaged or unwritable only costs time. */
export class HashCache {
  readonly #file: string | null
  #stamps = new Float64Array(0)
  #hashes = ''
  #paths: readonly string[] = []
  #rows: Map<string, number> | undefined
  #next = 0

  constructor(file: string | null) {
    this.#file = file
    try {
      if (file !== null) this.#parse(readFileSync(file))
    } catch {}
  }

  /** The hash of a file whose stamp is as it was then. It is quickest in the order of `save`. */
  get({ path, size, mtimeMs, ctimeMs, ino }: FileToPush): string | undefined {
    const row = this.#paths[this.#next] === path ? this.#next : this.#rowOf(path)
    if (row === undefined) return undefined
    this.#next = row + 1
    const [stamps, at] = [this.#stamps, row * STAMP_FIELDS]
    return stamps[at] === size &&
      stamps[at + 1] === mtimeMs &&
      stamps[at + 2] === ctimeMs &&
      stamps[at + 3] === ino
      ? this.#hashes.slice(row * HASH_LENGTH, (row + 1) * HASH_LENGTH)
      : undefined
  }

  /** Replaces the cache. `readFromMs`: the Unix time before the first of these files was read. */
  save(files: readonly FileToPush[], hashes: readonly string[], readFromMs: number): void {
    if (this.#file === null) return
    const stamps = new Float64Array(files.length * STAMP_FIELDS)
    for (const [row, { size, mtimeMs, ctimeMs, ino }] of files.entries()) {
      // No file has the size -1, so one that was written just before it was read is read again.
      const isSettled = ctimeMs + GRAIN_MS < readFromMs && Math.abs(readFromMs - mtimeMs) > GRAIN_MS
      stamps.set([isSettled ? size : -1, mtimeMs, ctimeMs, ino], row * STAMP_FIELDS)
    }
    const content = Buffer.concat([
      Buffer.alloc(HEAD_BYTES),
      new Uint8Array(stamps.buffer),
      Buffer.from(hashes.join(''), 'latin1'),
      Buffer.from(files.map(({ path }) => path).join('\0')),
    ])
    content.writeUInt32LE(files.length, 4)
    content.writeUInt32LE(checksumOf(content))
    try {
      replace(this.#file, content)
    } catch {}
  }

  #parse(content: Buffer): void {
    if (content.readUInt32LE() !== checksumOf(content)) return
    const rows = content.readUInt32LE(4)
    const stamps = new Float64Array(rows * STAMP_FIELDS)
    const hashesAt = HEAD_BYTES + content.copy(new Uint8Array(stamps.buffer), 0, HEAD_BYTES)
    const pathsAt = hashesAt + rows * HASH_LENGTH
    this.#stamps = stamps
    this.#hashes = content.toString('latin1', hashesAt, pathsAt)
    this.#paths = content.toString('utf8', pathsAt).split('\0')
  }

  #rowOf(path: string): number | undefined {
    if (this.#rows === undefined) {
      this.#rows = new Map()
      for (const [row, each] of this.#paths.entries()) this.#rows.set(each, row)
    }
    return this.#rows.get(path)
  }
}

function checksumOf(content: Buffer): number {
  return crc32(content.subarray(4), FORMAT)
}

/** It needs no fsync, since the checksum shows what a power cut has left. */
function replace(file: string, content: Buffer): void {
  const folder = dirname(file)
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  const temporary = `${file}.${process.pid}.tmp`
  try {
    writeFileSync(temporary, content, { flag: 'wx', mode: 0o600 })
    renameSync(temporary, file)
  } finally {
    rmSync(temporary, { force: true })
  }
  // A build that pushes from a new folder each time must not fill the disk.
  const all = readdirSync(folder).map((name) => join(folder, name))
  if (all.length <= FOLDERS_MAX) return
  const byAge = all.map((path) => ({ path, ms: statSync(path).mtimeMs })).sort((a, b) => b.ms - a.ms)
  for (const { path } of byAge.slice(FOLDERS_MAX)) rmSync(path, { force: true })
}
