import type { Blob, BlobWriter, Content } from '../../../../providers/sources/blobs.ts'
import type { Copies } from '../../../../providers/sources/copies.ts'
import { type FileEntry, quoted, refuse, type SourceEntry } from '../../../../providers/sources/entry.ts'
import { SourceError } from '../../../../providers/sources/errors.ts'
import { FolderCount } from '../../../../providers/sources/folder-count.ts'
import {
  changesBetween,
  type EntryChange,
  entriesOf,
  MANIFEST_BLOB_BYTES_MAX,
  type Manifest,
  missingManifestBlobs,
  readManifest,
} from '../../../../providers/sources/manifest.ts'
import { type Source, short } from '../../../../providers/sources/source.ts'
import { decodeBlobs } from '../../../../providers/sources/transfer/frames.ts'
import type { PushPlan } from './answers.ts'
import { checkSize } from './limits.ts'
import type { UploadQuota } from './quota.ts'

const CHANGES_LISTED = 1000
/** A push must not wait long for a manifest that only saves bytes. It may be how somebody replaces files that are lost. */
const CURRENT_WITHIN_MS = 5000

/** What a push needs of the copies of this host. */
export type PushCopies = Pick<Copies, 'blobs' | 'current' | 'manifest' | 'obtain'>

/** A manifest that a client offers. */
interface Offer {
  readonly name: string
  readonly id: string
  /** Its root, and the pages that `current` lacks, in frames. */
  readonly body: Buffer
  readonly current: Manifest | null
  /** Look for every file on the disk, also for those of the revision that this host believes to have whole. */
  readonly isRecheck: boolean
  readonly isDryRun: boolean
}

/** The agent's side of a push. All that lasts from one request to the next is in the store, so a restart loses nothing. */
export class PushReceiver {
  readonly #copies: PushCopies
  readonly #quota: UploadQuota
  readonly #bytesMax: () => number

  constructor(copies: PushCopies, quota: UploadQuota, bytesMax: () => number) {
    this.#copies = copies
    this.#quota = quota
    this.#bytesMax = bytesMax
  }

  /** The manifest of the current revision; null if there is none, or no host gives it. */
  async current(source: Source | null, signal: AbortSignal): Promise<Manifest | null> {
    const id = source?.revisions.at(-1)?.id
    if (source === null || id === undefined) return null
    const soon = AbortSignal.any([signal, AbortSignal.timeout(CURRENT_WITHIN_MS)])
    return this.#copies.manifest(source.name, id, soon).catch(() => null)
  }

  /**
   * Checks a manifest, and stores it unless this is a dry run.
   * @throws SourceError `SRC_REFUSED` for a bad manifest or beyond the limits, `SRC_NOT_FOUND` if a page is missing, `SRC_BUSY`
   */
  async plan({ name, id, body, current, isRecheck, isDryRun }: Offer): Promise<PushPlan> {
    const given = await blobsIn(body)
    const read = async (hashes: readonly string[]) => hashes.map((hash) => given.get(hash) ?? lacking(hash))
    const manifest = await readManifest(id, read, current)
    checkSize(manifest.bytes, this.#bytesMax())
    const folders = new FolderCount()
    for (const entry of entriesOf(manifest)) folders.add(entry)
    const changes = changesBetween(current, manifest)
    const hasCurrent = !isRecheck && current !== null && this.#copies.current(name)?.id === current.id
    const missing = await this.#missing(
      name,
      hasCurrent ? changes.map(({ after }) => after) : entriesOf(manifest),
    )
    this.#quota.renewAll(name, hashesOf(manifest))
    if (!isDryRun) {
      this.#quota.check(
        missing.length,
        missing.reduce((sum, { bytes }) => sum + bytes, 0),
      )
      await this.#store(name, manifest)
    }
    return { ...summaryOf(changes), missing: missing.map(({ hash }) => hash) }
  }

  /**
   * Stores files of a manifest that `plan` has stored. They come in its order. Those before a failure stay.
   * @throws SourceError `SRC_REFUSED` for what the manifest does not list so, `SRC_NOT_FOUND`, `SRC_BUSY` or `SRC_FAILED`
   */
  async receive(name: string, id: string, body: Content, signal: AbortSignal): Promise<void> {
    const manifest = await this.#copies.manifest(name, id, signal)
    const entries = entriesOf(manifest)
    await this.#writing(name, async (writer) => {
      for await (const blob of decodeBlobs(body, { checksHashes: false })) {
        const { path, bytes } = nextFile(entries, blob.hash)
        if (bytes !== blob.bytes) refuse(path, `has ${blob.bytes} bytes, but the manifest says ${bytes}`)
        await this.#add(name, writer, blob).catch((error: unknown) => {
          if (!(error instanceof SourceError) || error.code !== 'SRC_FAILED') throw error
          throw new SourceError('SRC_FAILED', `${quoted(path)} was not stored: ${error.message}`)
        })
      }
    })
  }

  /** Says that a revision names the blobs of this manifest now. */
  committed(name: string, manifest: Manifest): void {
    this.#quota.releaseAll(name, hashesOf(manifest))
  }

  /** The first entry of each content that this host lacks, in their order. */
  async #missing(name: string, entries: Iterable<SourceEntry | null>): Promise<readonly FileEntry[]> {
    const files = [...entries].filter((entry) => entry?.kind === 'file')
    const missing = new Set(await this.#copies.blobs(name).missing(files.map(({ hash }) => hash)))
    return files.filter(({ hash }) => missing.delete(hash))
  }

  /** It encodes the pages anew, so nothing that a client has hidden in them is stored. */
  async #store(name: string, manifest: Manifest): Promise<void> {
    const missing = await missingManifestBlobs(manifest, this.#copies.blobs(name))
    if (missing.length === 0) return
    await this.#writing(name, async (writer) => {
      for (const encode of missing) await this.#add(name, writer, encode())
    })
  }

  #add(name: string, writer: BlobWriter, blob: Blob): Promise<void> {
    return this.#quota.spend(name, blob, () => writer.add(blob.content, blob.hash))
  }

  async #writing(name: string, write: (writer: BlobWriter) => Promise<void>): Promise<void> {
    const writer = await this.#copies.blobs(name).writer()
    try {
      await write(writer)
      await writer.flush()
    } catch (error) {
      await writer.flush().catch(() => {})
      throw error
    } finally {
      await writer.close()
    }
  }
}

async function blobsIn(body: Buffer): Promise<ReadonlyMap<string, Buffer>> {
  const blobs = new Map<string, Buffer>()
  for await (const { hash, bytes, content } of decodeBlobs([body])) {
    if (bytes > MANIFEST_BLOB_BYTES_MAX) throw new SourceError('SRC_REFUSED', 'that is no part of a manifest')
    blobs.set(hash, Buffer.concat(await Array.fromAsync(content)))
  }
  return blobs
}

function lacking(hash: string): never {
  throw new SourceError('SRC_NOT_FOUND', `the part ${short(hash)} of the manifest was not sent`)
}

function nextFile(entries: Iterator<SourceEntry>, hash: string): FileEntry {
  for (let next = entries.next(); next.done !== true; next = entries.next())
    if (next.value.kind === 'file' && next.value.hash === hash) return next.value
  throw new SourceError('SRC_REFUSED', `the manifest does not list the blob ${short(hash)} at this place`)
}

function* hashesOf(manifest: Manifest): Generator<string> {
  yield manifest.id
  for (const { hash } of manifest.pages) yield hash
  for (const entry of entriesOf(manifest)) if (entry.kind === 'file') yield entry.hash
}

function summaryOf(all: readonly EntryChange[]): Omit<PushPlan, 'missing'> {
  const counts = { added: 0, changed: 0, removed: 0 }
  const changes: PushPlan['changes'] = []
  for (const { path, before, after } of all) {
    const change = before === null ? 'added' : after === null ? 'removed' : 'changed'
    counts[change] += 1
    if (changes.length < CHANGES_LISTED) changes.push({ path, change })
  }
  return { ...counts, changes }
}
