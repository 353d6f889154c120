import { hash as digest } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { crc32 } from 'node:zlib'
import { parseJson } from '../../runtime/json.ts'
import type { Blob, Blobs } from './blobs.ts'
import { checkLink, checkPath, HASH, isSame, quoted, refuse, type SourceEntry } from './entry.ts'
import { SourceError } from './errors.ts'

/*
 * A manifest lists a tree. Its sorted entries are cut into pages, and its root lists the hashes of the pages. The root and the
 * pages are blobs like the files. The paths decide where a page ends, so one changed, added or removed file changes one or two
 * pages, whatever the shape of the tree.
 */

/** Some neighbours among the entries. */
export interface ManifestPage {
  readonly hash: string
  readonly entries: readonly SourceEntry[]
}

export interface Manifest {
  /** The hash of its root. */
  readonly id: string
  readonly pages: readonly ManifestPage[]
  /** How many files and links it has. */
  readonly files: number
  readonly bytes: number
}

/** What differs at one path. At most one side is null. */
export interface EntryChange {
  readonly path: string
  readonly before: SourceEntry | null
  readonly after: SourceEntry | null
}

/** Answers these blobs in their order, each compared with its hash. */
export type ReadBlobs = (hashes: readonly string[]) => Promise<readonly Buffer[]>

export const ENTRIES_MAX = 100_000
/** No root or page is larger. */
export const MANIFEST_BLOB_BYTES_MAX = 8 * 2 ** 20

const FORMAT = 'constellation files 1'
const SLASH = 0x2f
const PAGE_ENTRIES_MEAN = 64
const PAGE_ENTRIES_MAX = 512
/** So many pages are made or read between two turns of the event loop. */
const PAGES_AT_ONCE = 16

/**
 * The manifest of these entries, which may come in any order. It drops the entries of folders that are not empty.
 * @throws SourceError `SRC_REFUSED` for a path or a link that leaves the tree, a path that occurs twice, or too many entries
 */
export async function buildManifest(given: Iterable<SourceEntry>): Promise<Manifest> {
  const sorted = Array.from(given).sort(byPath)
  const pages: ManifestPage[] = []
  let entries: SourceEntry[] = []
  let at = 0
  for (const entry of sorted) {
    const next = sorted[++at]
    const isRepeated = next?.kind === 'folder' && next.path === entry.path
    if (entry.kind === 'folder' && (isRepeated || next?.path.startsWith(`${entry.path}/`))) continue
    check(entry, entries.at(-1))
    entries.push(entry)
    if (next && entries.length < PAGE_ENTRIES_MAX && !endsPage(entry)) continue
    pages.push({ hash: hashOf(pageBlob({ entries })), entries })
    entries = []
    if (pages.length % PAGES_AT_ONCE === 0) await nextTurn()
  }
  return manifestOf(pages)
}

/**
 * Reads a manifest and checks all of it, wherever it comes from. It reads no page that `known` has.
 * @throws SourceError `SRC_REFUSED` as `buildManifest`, or if the blobs are no manifest; what `read` throws
 */
export async function readManifest(id: string, read: ReadBlobs, known?: Manifest | null): Promise<Manifest> {
  if (known?.id === id) return known
  const hashes = pageHashesOf((await read([id]))[0] ?? garbled())
  const pages = new Map(known?.pages.map((page) => [page.hash, page]))
  const lacking = [...new Set(hashes)].filter((hash) => !pages.has(hash))
  let count = 0
  for (let at = 0; at < lacking.length; at += PAGES_AT_ONCE) {
    const some = lacking.slice(at, at + PAGES_AT_ONCE)
    const blobs = await read(some)
    for (const [i, hash] of some.entries()) {
      const entries = parsePage(blobs[i] ?? garbled())
      count += entries.length
      pages.set(hash, { hash, entries })
    }
    checkCount(count)
    await nextTurn()
  }
  const manifest = manifestOf(hashes.map((hash) => pages.get(hash) ?? garbled()))
  return manifest.id === id ? manifest : garbled()
}

/** The blob whose hash is the id of the manifest. */
export function rootBlob({ pages }: Pick<Manifest, 'pages'>): Buffer {
  return Buffer.from([FORMAT, ...pages.map(({ hash }) => hash)].join('\n'))
}

/** The blob whose hash is that of the page. */
export function pageBlob({ entries }: Pick<ManifestPage, 'entries'>): Buffer {
  return Buffer.from(JSON.stringify(entries.map(rowOf)))
}

/**
 * Lists the pages and the root of a manifest that `blobs` lacks, for a caller that stores them. The root comes last. Each item encodes
 * its blob when it is called, so that a large manifest is not held in memory twice.
 */
export async function missingManifestBlobs(
  manifest: Manifest,
  blobs: Pick<Blobs, 'missing'>,
): Promise<readonly (() => Blob)[]> {
  const encoders = new Map(manifest.pages.map((page) => [page.hash, () => pageBlob(page)]))
  encoders.set(manifest.id, () => rootBlob(manifest))
  const missing = new Set(await blobs.missing([...encoders.keys()]))
  return [...encoders]
    .filter(([hash]) => missing.has(hash))
    .map(([hash, encode]) => () => {
      const encoded = encode()
      return { hash, bytes: encoded.length, content: [encoded] }
    })
}

/** The entries in their order. Those of one folder follow each other. */
export function* entriesOf({ pages }: Manifest): Generator<SourceEntry> {
  for (const { entries } of pages) yield* entries
}

/** What differs, in the order of the entries. It looks only at pages that the two do not share. Null is an empty tree. */
export function changesBetween(before: Manifest | null, after: Manifest): readonly EntryChange[] {
  const only = (a: Manifest | null, b: Manifest | null): readonly SourceEntry[] => {
    const shared = new Set(b?.pages.map(({ hash }) => hash))
    return a?.pages.filter(({ hash }) => !shared.has(hash)).flatMap(({ entries }) => entries) ?? []
  }
  const old = new Map(only(before, after).map((entry) => [entry.path, entry]))
  const changes: EntryChange[] = []
  for (const entry of only(after, before)) {
    const was = old.get(entry.path) ?? null
    old.delete(entry.path)
    if (was === null || !isSame(was, entry)) changes.push({ path: entry.path, before: was, after: entry })
  }
  if (old.size === 0) return changes
  for (const [path, entry] of old) changes.push({ path, before: entry, after: null })
  return changes.sort(byPath)
}

/** The SHA-256 that names a blob, in hex. */
export function hashOf(blob: Uint8Array): string {
  return digest('sha256', blob)
}

/** @throws SourceError `SRC_REFUSED` if a tree may not have so many entries */
export function checkCount(entries: number): void {
  if (entries > ENTRIES_MAX)
    throw new SourceError(
      'SRC_REFUSED',
      `it has more than ${ENTRIES_MAX} files, the most that a source may hold`,
    )
}

/** A CRC alone is linear, so numbered names would end many pages in some folders and none in others. The product mixes its bits. */
function endsPage({ path }: SourceEntry): boolean {
  return Math.imul(crc32(path), 0x9e3779b1) >>> 0 < 2 ** 32 / PAGE_ENTRIES_MEAN
}

function manifestOf(pages: readonly ManifestPage[]): Manifest {
  checkCount(pages.reduce((sum, { entries }) => sum + entries.length, 0))
  let [files, bytes] = [0, 0]
  for (const [i, { entries }] of pages.entries()) {
    checkOrder(entries[0] ?? garbled(), pages[i - 1]?.entries.at(-1))
    for (const entry of entries) {
      if (entry.kind !== 'folder') files += 1
      if (entry.kind === 'file') bytes += entry.bytes
    }
  }
  return { id: hashOf(rootBlob({ pages })), pages, files, bytes }
}

function check(entry: SourceEntry, previous: SourceEntry | undefined): void {
  checkPath(entry.path)
  if (entry.kind === 'link') checkLink(entry.path, entry.target)
  checkOrder(entry, previous)
}

/** What lies below a path follows it at once, so neighbours show whether anything would be written through a link. */
function checkOrder(entry: SourceEntry, previous: SourceEntry | undefined): void {
  const { path } = entry
  if (previous === undefined) return
  if (previous.path === path) refuse(path, 'occurs twice')
  if (path[previous.path.length] === '/' && path.startsWith(previous.path))
    refuse(path, `lies below the ${previous.kind} ${quoted(previous.path)}`)
  if (byPath(entry, previous) < 0) garbled()
}

/** Compares two entries in the order of a manifest, in which `/` sorts before every other character. */
export function byPath(
  { path: a }: Pick<SourceEntry, 'path'>,
  { path: b }: Pick<SourceEntry, 'path'>,
): number {
  const length = Math.min(a.length, b.length)
  for (let i = 0; i < length; i++) {
    const x = a.charCodeAt(i)
    const y = b.charCodeAt(i)
    if (x !== y) return (x === SLASH ? -1 : x) - (y === SLASH ? -1 : y)
  }
  return a.length - b.length
}

function rowOf(entry: SourceEntry): readonly unknown[] {
  if (entry.kind === 'file') return [entry.path, entry.isExecutable ? 'x' : 'f', entry.hash, entry.bytes]
  return entry.kind === 'link' ? [entry.path, 'l', entry.target] : [entry.path, 'd']
}

function entryOf(row: unknown): SourceEntry {
  const [path, kind, text, bytes] = Array.isArray(row) ? row : garbled()
  if (typeof path !== 'string') garbled()
  if (kind === 'd') return { kind: 'folder', path }
  if (typeof text !== 'string') garbled()
  if (kind === 'l') return { kind: 'link', path, target: text }
  if ((kind !== 'f' && kind !== 'x') || !HASH.test(text) || !Number.isSafeInteger(bytes) || bytes < 0)
    garbled()
  return { kind: 'file', path, hash: text, bytes, isExecutable: kind === 'x' }
}

function parsePage(blob: Buffer): readonly SourceEntry[] {
  const rows = parseJson(blob.toString())
  if (!Array.isArray(rows) || rows.length === 0 || rows.length > PAGE_ENTRIES_MAX) garbled()
  const entries = rows.map(entryOf)
  for (const [i, entry] of entries.entries()) check(entry, entries[i - 1])
  return entries
}

function pageHashesOf(root: Buffer): readonly string[] {
  const [format, ...hashes] = root.toString().split('\n')
  checkCount(hashes.length)
  return format === FORMAT && hashes.every((hash) => HASH.test(hash)) ? hashes : garbled()
}

function garbled(): never {
  throw new SourceError('SRC_REFUSED', 'the list of its files is garbled, or a later release has written it')
}
