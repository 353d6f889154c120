import { open } from 'node:fs/promises'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { fieldsOf, parseJson } from '../../../runtime/json.ts'
import { readIfThere } from '../../../runtime/read.ts'
import type { SourceEntry } from '../entry.ts'
import { SourceError } from '../errors.ts'
import { hashOf, type Manifest, type ManifestPage, pageBlob, readManifest, rootBlob } from '../manifest.ts'

/** A tree as it was written. */
export interface WrittenTree {
  readonly manifest: Manifest
  /** For each page and each of its entries: the mtime that the file was given, in Unix seconds. */
  readonly mtimes: readonly (readonly number[])[]
}

/** One folder below `releases`. */
export interface Release extends WrittenTree {
  /** The id of its revision. A further release of the same revision adds `.2`, `.3` and so on. */
  readonly name: string
  /** The `at` of its revision. */
  readonly at: string
}

export const RELEASE_NAME = /^[0-9a-f]{64}(\.\d+)?$/

/** The id of the revision that a release of this name holds. */
export function revisionOf(name: string): string {
  return name.slice(0, 64)
}

export function modeOf(entry: SourceEntry): number {
  return entry.kind === 'file' && !entry.isExecutable ? 0o644 : 0o755
}

/*
 * The record of a release is a file of lines: its `at` and the root of its manifest, then for each page its blob and its mtimes.
 */

const NEWLINE = Buffer.from('\n')
const PAGES_AT_ONCE = 32
/** Most pages are those of the release before, and to spell all out anew would take longer than the rest of a small change. */
const spelt = new WeakMap<readonly number[], Buffer>()

/** Writes the record of a release and syncs it. */
export async function writeRecord(path: string, { at, manifest, mtimes }: Release): Promise<void> {
  const lines: Buffer[] = [Buffer.from(`${JSON.stringify({ at, root: rootBlob(manifest).toString() })}\n`)]
  let made = 0
  for (const [i, page] of manifest.pages.entries()) {
    const times = mtimes[i] ?? []
    if (!spelt.has(times) && ++made % PAGES_AT_ONCE === 0) await nextTurn()
    lines.push(linesOf(page, times))
  }
  const file = await open(path, 'w', 0o600)
  try {
    await file.writeFile(Buffer.concat(lines))
    await file.sync()
  } finally {
    await file.close()
  }
}

/** Null if the record is missing or damaged. */
export async function readRecord(path: string, name: string): Promise<Release | null> {
  const [head, ...lines] = split((await readIfThere(path)) ?? Buffer.alloc(0))
  const { at, root } = fieldsOf(parseJson(String(head)))
  if (typeof at !== 'string' || typeof root !== 'string') return null
  const blobs = new Map<string, Buffer>([[hashOf(Buffer.from(root)), Buffer.from(root)]])
  const mtimes: number[][] = []
  for (const [i, line] of lines.entries()) {
    if (i % 2 === 0) blobs.set(hashOf(line), line)
    else mtimes.push([parseJson(line.toString())].flat().map(Number))
    if (i % PAGES_AT_ONCE === 0) await nextTurn()
  }
  try {
    const read = async (hashes: readonly string[]) => hashes.map((hash) => blobs.get(hash) ?? NEWLINE)
    const manifest = await readManifest(revisionOf(name), read)
    const isWhole = manifest.pages.every(({ entries }, i) => mtimes[i]?.length === entries.length)
    return isWhole ? { name, at, manifest, mtimes } : null
  } catch (error) {
    if (error instanceof SourceError) return null
    throw error
  }
}

function linesOf(page: ManifestPage, times: readonly number[]): Buffer {
  const lines = spelt.get(times) ?? Buffer.from(`${pageBlob(page)}\n${JSON.stringify(times)}\n`)
  spelt.set(times, lines)
  return lines
}

function split(bytes: Buffer): Buffer[] {
  const lines: Buffer[] = []
  for (let at = 0, end = bytes.indexOf(NEWLINE); end >= 0; at = end + 1, end = bytes.indexOf(NEWLINE, at))
    lines.push(bytes.subarray(at, end))
  return lines
}
