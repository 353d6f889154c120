import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { statfs } from 'node:fs/promises'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { countGarbage } from '../../../runtime/garbage.ts'
import { sizeText } from '../../../runtime/text.ts'
import type { BlobReader, Content } from '../blobs.ts'
import { type FileEntry, isSame, quoted, refuse, type SourceEntry } from '../entry.ts'
import { SourceError } from '../errors.ts'
import { changesBetween, entriesOf, type Manifest } from '../manifest.ts'
import { ABSENT, pace, type ReleaseFileSystem, removeTree, unless } from './disk.ts'
import { alteredIn, parentOf } from './drift.ts'
import { modeOf, type WrittenTree } from './release.ts'
import { UnsyncedPaths } from './unsynced.ts'

/** A file that cannot be linked, for one of these reasons, is written anew. */
const NOT_LINKED = [...ABSENT, 'EACCES', 'ELOOP', 'EMLINK', 'ENOTSUP', 'EPERM', 'EXDEV']

/** A file to write, with its mtime in Unix seconds. */
type Lacking = readonly [entry: FileEntry, mtime: number]

const DAY_S = 86_400
const PAGES_AT_ONCE = 64

/** The next release while it is written, in a folder that no other user can reach. After an error it is of no more use. */
export class ReleaseDraft {
  readonly folder: string
  /** The tree that it begins as. */
  readonly base: WrittenTree | null
  /** Whether the last look at the release of `base`, taken after `link`, has found no drift. `patch` then spares its own. */
  isBaseIntact = false
  readonly #disk: ReleaseFileSystem
  readonly #unsynced: UnsyncedPaths
  /** Those that are known to be real folders. */
  readonly #folders = new Set<string>()

  constructor(disk: ReleaseFileSystem, folder: string, base: WrittenTree | null) {
    this.#disk = disk
    this.folder = folder
    this.base = base
    this.#unsynced = new UnsyncedPaths(folder)
  }

  /** Makes it a durable copy of its base, which lies in the folder `from`, out of hard links. */
  async link(from: string, signal: AbortSignal): Promise<void> {
    await this.#makeFolder('')
    for (const entry of this.base === null ? [] : entriesOf(this.base.manifest)) {
      await pace(signal)
      await this.#makePlace(entry)
      if (entry.kind === 'file')
        await unless(NOT_LINKED, () => this.#disk.link(`${from}/${entry.path}`, this.#at(entry.path)))
    }
    await this.#unsynced.sync(signal)
  }

  /**
   * Turns the copy into the tree of `manifest`, durably.
   * @param at the time of the revision in Unix seconds
   * @throws SourceError `SRC_FAILED` for a blob that is not what the manifest says; what `blobs` and the file system throw
   */
  async patch(manifest: Manifest, at: number, blobs: BlobReader, signal: AbortSignal): Promise<WrittenTree> {
    const changes = changesBetween(this.base?.manifest ?? null, manifest)
    const { mtimes, changed } = await mtimesOf(this.base, manifest, at)
    for (const { before } of changes) if (before !== null) await this.#remove(before, signal)
    await this.#add(
      changes.flatMap(({ after }) => after ?? []),
      (entry) => changed.get(entry.path) ?? at,
      blobs,
      signal,
    )
    // A hard link shares every edit of the current release, also one that was made a moment ago. So this comes last.
    const altered = this.isBaseIntact
      ? []
      : await alteredIn(this.#disk, this.folder, { manifest, mtimes }, signal)
    const again = new Map<string, number>()
    for (const { entry, found } of altered) {
      await pace(signal)
      await removeTree(this.#disk, this.#at(entry.path), signal)
      this.#folders.delete(entry.path)
      again.set(entry.path, nextMtime(at, found === null ? undefined : Math.floor(found.mtimeMs / 1000)))
    }
    const entries = altered.map(({ entry }) => entry)
    await this.#add(entries, (entry) => again.get(entry.path) ?? at, blobs, signal)
    await this.#unsynced.sync(signal)
    if (again.size === 0) return { manifest, mtimes }
    const repaired = manifest.pages.map(({ entries }, page) =>
      entries.map(({ path }, i) => again.get(path) ?? mtimes[page]?.[i] ?? at),
    )
    return { manifest, mtimes: repaired }
  }

  #at(path: string): string {
    return path === '' ? this.folder : `${this.folder}/${path}`
  }

  /** Removes an entry, and the folders that held nothing else. */
  async #remove({ kind, path }: SourceEntry, signal: AbortSignal): Promise<void> {
    await pace(signal)
    if (kind !== 'folder') await unless(ABSENT, () => this.#disk.unlink(this.#at(path)))
    let folder = kind === 'folder' ? path : parentOf(path)
    for (; folder !== ''; folder = parentOf(folder)) {
      // It has gone with an earlier entry if this one was deleted by hand.
      if (!this.#folders.has(folder)) continue
      if ((await unless(['ENOTEMPTY', 'EEXIST'], () => this.#disk.rmdir(this.#at(folder)))) === null) break
      this.#folders.delete(folder)
      this.#unsynced.delete(this.#at(folder))
    }
    this.#unsynced.add(this.#at(folder))
  }

  async #add(
    entries: readonly SourceEntry[],
    mtimeOf: (entry: SourceEntry) => number,
    blobs: BlobReader,
    signal: AbortSignal,
  ): Promise<void> {
    const lacking = new Map<string, Lacking[]>()
    for (const entry of entries) {
      await pace(signal)
      await this.#makePlace(entry)
      if (entry.kind !== 'file') continue
      if (!lacking.has(entry.hash)) lacking.set(entry.hash, [])
      lacking.get(entry.hash)?.push([entry, mtimeOf(entry)])
    }
    if (lacking.size === 0) return
    await checkRoom(this.folder, entries)
    for await (const { hash, content } of blobs.read([...lacking.keys()], signal)) {
      const [first, ...equal] = lacking.get(hash) ?? []
      if (first === undefined) break
      await this.#write(first, content, signal)
      // They are copies, since they may differ in mode and mtime.
      for (const file of equal) await this.#write(file, contentOf(this.#at(first[0].path)), signal)
      lacking.delete(hash)
    }
    for (const [file] of lacking.values())
      throw new SourceError('SRC_FAILED', `the content of ${quoted(file?.[0].path ?? '')} did not arrive`)
  }

  async #write([entry, mtime]: Lacking, content: Content, signal: AbortSignal): Promise<void> {
    const path = this.#at(entry.path)
    const digest = createHash('sha256')
    let bytes = 0
    await pace(signal)
    const fd = await this.#disk.open(path, 'wx', 0o600)
    try {
      for await (const chunk of content) {
        bytes += chunk.length
        if (bytes > entry.bytes) break
        digest.update(chunk)
        await this.#disk.writeFile(fd, chunk)
        countGarbage(chunk.length)
        this.#unsynced.add(path, chunk.length)
        if (this.#unsynced.isDue) await this.#unsynced.sync(signal)
        await pace(signal)
      }
      if (bytes !== entry.bytes || digest.digest('hex') !== entry.hash)
        throw new SourceError('SRC_FAILED', `the content of ${quoted(entry.path)} has arrived damaged`)
      await this.#disk.fchmod(fd, modeOf(entry))
      await this.#disk.futimes(fd, mtime, mtime)
      this.#unsynced.add(path)
    } finally {
      await this.#disk.close(fd)
    }
  }

  /** Makes the folders above an entry, and the entry itself unless it is a file. */
  async #makePlace(entry: SourceEntry): Promise<void> {
    const folder = entry.kind === 'folder' ? entry.path : parentOf(entry.path)
    if (!this.#folders.has(folder)) await this.#makeFolder(folder)
    this.#unsynced.add(this.#at(folder))
    if (entry.kind === 'link') await this.#disk.symlink(entry.target, this.#at(entry.path))
  }

  /** It never takes what is there for a folder: where case does not count, that could be a link of another spelling. */
  async #makeFolder(path: string): Promise<void> {
    if (path !== '' && !this.#folders.has(parentOf(path))) await this.#makeFolder(parentOf(path))
    if ((await unless(['EEXIST'], () => this.#disk.mkdir(this.#at(path)))) === null)
      refuse(path, 'is the same name as another on this file system')
    await this.#disk.chmod(this.#at(path), 0o755)
    this.#folders.add(path)
    this.#unsynced.add(this.#at(parentOf(path)))
    this.#unsynced.add(this.#at(path))
  }
}

/** Otherwise each try would fill the disk to its end, which other programs share. */
async function checkRoom(folder: string, entries: readonly SourceEntry[]): Promise<void> {
  const bytes = entries.reduce((sum, entry) => sum + (entry.kind === 'file' ? entry.bytes : 0), 0)
  const { blocks, bavail, bsize } = await statfs(folder)
  if (blocks > 0 && bytes > bavail * bsize)
    throw new SourceError(
      'SRC_FAILED',
      `the disk is too full for ${sizeText(bytes)} of new files; make room, or keep fewer releases`,
    )
}

/** Opens the file only when it is read. */
async function* contentOf(path: string): AsyncIterable<Uint8Array> {
  yield* createReadStream(path)
}

/**
 * The mtime of a changed file, in Unix seconds: the time of its revision, so that all hosts make the same ETag of it. Web servers
 * compare whole seconds, so it is later than the mtime that it replaces, unless that came from a clock that was far ahead.
 */
function nextMtime(at: number, replaced: number | undefined): number {
  const isUsable = replaced !== undefined && (replaced === at || replaced < Date.now() / 1000 + DAY_S)
  return isUsable ? Math.max(at, replaced + 1) : at
}

/** The mtimes of a tree that follows `base`, and by path those of its new and changed entries. */
async function mtimesOf(
  base: WrittenTree | null,
  manifest: Manifest,
  at: number,
): Promise<{ readonly mtimes: WrittenTree['mtimes']; readonly changed: ReadonlyMap<string, number> }> {
  const kept = new Set(manifest.pages.map(({ hash }) => hash))
  const shared = new Map<string, readonly number[]>()
  const before = new Map<string, readonly [SourceEntry, number]>()
  let read = 0
  for (const [page, { hash, entries }] of base?.manifest.pages.entries() ?? []) {
    const times = base?.mtimes[page] ?? []
    if (kept.has(hash)) {
      shared.set(hash, times)
      continue
    }
    for (const [i, entry] of entries.entries()) before.set(entry.path, [entry, times[i] ?? at])
    if (++read % PAGES_AT_ONCE === 0) await nextTurn()
  }
  const changed = new Map<string, number>()
  const mtimeOf = (entry: SourceEntry): number => {
    const [was, mtime] = before.get(entry.path) ?? []
    if (was !== undefined && mtime !== undefined && isSame(was, entry)) return mtime
    const next = nextMtime(at, mtime)
    changed.set(entry.path, next)
    return next
  }
  const mtimes: (readonly number[])[] = []
  for (const { hash, entries } of manifest.pages) {
    mtimes.push(shared.get(hash) ?? entries.map(mtimeOf))
    if (!shared.has(hash) && ++read % PAGES_AT_ONCE === 0) await nextTurn()
  }
  return { mtimes, changed }
}
