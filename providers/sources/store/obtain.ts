import { SerialQueue } from '../../../runtime/serial-queue.ts'
import { sizeText } from '../../../runtime/text.ts'
import { abortable } from '../../../runtime/wait.ts'
import type { Blob, BlobWriter, Content } from '../blobs.ts'
import { HASH, refuse } from '../entry.ts'
import { SourceError } from '../errors.ts'
import {
  hashOf,
  MANIFEST_BLOB_BYTES_MAX,
  type Manifest,
  type ManifestPage,
  pageBlob,
  readManifest,
  rootBlob,
} from '../manifest.ts'
import { type Revision, short } from '../source.ts'
import { Download, type Peers } from '../transfer/download.ts'
import type { BulkTransfers } from '../transfer/protocol.ts'
import { BLOBS_AT_ONCE, inBatches, PAGES_AT_ONCE } from './batches.ts'
import type { BlobStore } from './blob-store.ts'
import { DiskError, type StoreDisk } from './disk.ts'

export interface ObtainerCollaborators {
  readonly store: BlobStore
  readonly disk: StoreDisk
  readonly peers: Peers
  /** What this host receives of all sources. */
  readonly bulk: BulkTransfers
  /** The record of a revision, if it has one. */
  readonly revisionOf: (id: string) => Revision | undefined
  readonly bytesMax: () => number
}

export interface ObtainOptions {
  readonly signal: AbortSignal
  /** How many hosts may answer that they lack a blob. Default: all. */
  readonly hostsMax?: number
  /** It is the current revision of this host, which a lower limit does not take away. */
  readonly isCurrent?: boolean
  /** Hears how many of the lacking bytes have arrived. */
  readonly progress?: (bytes: number, bytesInAll: number) => void
}

/** The pages that are known to give their hash when they are written from their entries. */
const soundPages = new WeakSet<ManifestPage>()

/** Completes revisions of one source on this host. */
export class Obtainer {
  readonly #name: string
  readonly #with: ObtainerCollaborators
  /** One at a time, so that no blob travels twice. */
  readonly #transfers = new SerialQueue()
  /** Spares the reading of the pages that the next manifest shares with it. */
  #lastRead: Manifest | null = null
  /**
   * The manifest of the current revision, and those of its pages that need no look. No sweep takes their blobs, so only damage
   * makes them incomplete.
   */
  #current: Manifest | null = null
  #wholePages: ReadonlySet<string> = new Set()
  #damages = 0

  constructor(name: string, collaborators: ObtainerCollaborators) {
    this.#name = name
    this.#with = collaborators
    collaborators.store.damages.add(() => {
      this.#damages += 1
      this.#wholePages = new Set()
    })
  }

  /** Whether all of this revision was here when it became the current one, and no damage has been found since. */
  isWhole(id: string): boolean {
    return this.#current?.id === id && this.#wholePages.has(id)
  }

  /**
   * Obtains a revision and calls `save`, which makes it the current one.
   * @throws as `obtain`; what `save` throws
   */
  async adopt(id: string, options: ObtainOptions, save: () => Promise<void>): Promise<void> {
    const damages = this.#damages
    const manifest = await this.obtain(id, options)
    await save()
    const { store } = this.#with
    store.recorded([id])
    for await (const pages of inBatches(this.#pagesToCheck(manifest), PAGES_AT_ONCE))
      store.recorded(pages.flatMap(hashesOf))
    this.#current = manifest
    this.#wholePages = new Set(
      damages === this.#damages ? [id, ...manifest.pages.map(({ hash }) => hash)] : [],
    )
  }

  /** Says that the host has no current revision any more. */
  forget(): void {
    this.#current = null
    this.#lastRead = null
    this.#wholePages = new Set()
  }

  /** As `Copies.manifest`. */
  async manifest(id: string, options: ObtainOptions): Promise<Manifest> {
    const download = this.#download(id, options)
    return this.#manifest(id, download, options.signal).finally(() => download.close())
  }

  /** As `Copies.read`. */
  async read(id: string, hashes: readonly string[], signal: AbortSignal): Promise<readonly Buffer[]> {
    const download = this.#download(id, { signal })
    return this.#read(hashes, download, signal).finally(() => download.close())
  }

  /** As `Copies.obtain`. It may also throw `SRC_BUSY`. */
  async obtain(id: string, options: ObtainOptions): Promise<Manifest> {
    const { store, bytesMax } = this.#with
    const { signal, isCurrent = false } = options
    const writer = await store.writer()
    const download = this.#download(id, options)
    try {
      const manifest = await this.#manifest(id, download, signal)
      this.#lastRead = manifest
      if (manifest.bytes > bytesMax() && !isCurrent)
        throw new SourceError(
          'SRC_REFUSED',
          `${short(id)} has ${sizeText(manifest.bytes)}, more than the ${bytesMax() / 2 ** 20} MiB that the setting files.size_max_mb allows`,
        )
      const pages = this.#pagesToCheck(manifest)
      await verifyAndStoreManifest(manifest, pages, store, writer)
      const lacking = await lackingOf(pages, store)
      if (lacking.size > 0) {
        const transfer = this.#transfers.run(() => this.#transfer(lacking, download, writer, options))
        // It ends with the signal too, but not while it waits for its turn.
        await abortable(transfer, signal)
      }
      await writer.flush()
      if (lacking.size > 0 && (await lackingOf(pages, store)).size > 0)
        throw new SourceError('SRC_FAILED', `files of ${short(id)} were found damaged while it was copied`)
      return manifest
    } catch (error) {
      // What has arrived need not travel again.
      if (!(error instanceof DiskError)) await writer.flush().catch(() => {})
      throw error
    } finally {
      download.close()
      await writer.close()
    }
  }

  async #transfer(
    lacking: ReadonlyMap<string, number>,
    download: Download,
    writer: BlobWriter,
    options: ObtainOptions,
  ): Promise<void> {
    const { store, disk, bulk } = this.#with
    options.signal.throwIfAborted()
    const requests: ReadonlyMap<string, number>[] = []
    for await (const some of inBatches(lacking, BLOBS_AT_ONCE))
      requests.push(new Map(some.filter(([hash]) => store.lacks(hash))))
    if (requests.every(({ size }) => size === 0)) return
    const bytesInAll = requests
      .values()
      .flatMap((wanted) => wanted.values())
      .reduce((sum, bytes) => sum + bytes, 0)
    await disk.demandRoom(bytesInAll)
    let done = 0
    async function* counted(content: Content): AsyncGenerator<Uint8Array> {
      let bytes = done
      for await (const piece of content) {
        bytes += piece.length
        options.progress?.(bytes, bytesInAll)
        yield piece
      }
    }
    options.progress?.(0, bytesInAll)
    const take = async ({ hash, content }: Blob): Promise<void> => {
      done += (await writer.add(counted(content), hash)).bytes
    }
    await bulk.run(this.#name, bytesInAll, async () => {
      for (const wanted of requests) await download.get(wanted, take)
    })
    await writer.flush()
  }

  #pagesToCheck({ pages }: Manifest): readonly ManifestPage[] {
    return pages.filter(({ hash }) => !this.#wholePages.has(hash))
  }

  #download(id: string, { signal, hostsMax = Infinity }: ObtainOptions): Download {
    const { peers, revisionOf } = this.#with
    return new Download({ source: this.#name, id, revision: revisionOf(id), hostsMax, signal }, peers)
  }

  /** Small blobs, from this host or else from another. */
  async #read(
    hashes: readonly string[],
    download: Download,
    signal: AbortSignal,
  ): Promise<readonly Buffer[]> {
    const { store } = this.#with
    await store.load()
    const found = new Map<string, Buffer>()
    const take = async (blob: Blob): Promise<void> => void found.set(blob.hash, await manifestBlob(blob))
    try {
      for await (const blob of store.read(
        hashes.filter((hash) => !store.lacks(hash)),
        signal,
      ))
        await take(blob)
    } catch (error) {
      // Another host may have what is damaged here.
      if (!(error instanceof SourceError) || error.code === 'SRC_REFUSED' || error instanceof DiskError)
        throw error
      return this.#read(hashes, download, signal)
    }
    const others = await downloaded(
      download,
      hashes.filter((hash) => !found.has(hash)),
    )
    return hashes.map((hash) => (found.get(hash) ?? others.get(hash)) as Buffer)
  }

  async #manifest(id: string, download: Download, signal: AbortSignal): Promise<Manifest> {
    if (!HASH.test(id)) throw new SourceError('SRC_NOT_FOUND', 'that is not the id of a revision')
    return readManifest(
      id,
      (hashes) => this.#read(hashes, download, signal),
      this.#current?.id === id ? this.#current : (this.#lastRead ?? this.#current),
    )
  }
}

/** The hashes of a page and of its files. */
export function hashesOf({ hash, entries }: ManifestPage): string[] {
  const hashes = [hash]
  for (const entry of entries) if (entry.kind === 'file') hashes.push(entry.hash)
  return hashes
}

/** Gets blobs of up to 8 MiB from other hosts into memory. @throws as `Download.get` */
export async function downloaded(
  download: Download,
  hashes: readonly string[],
): Promise<ReadonlyMap<string, Buffer>> {
  const found = new Map<string, Buffer>()
  await download.get(
    new Map(hashes.map((hash) => [hash, MANIFEST_BLOB_BYTES_MAX])),
    async (blob) => void found.set(blob.hash, await manifestBlob(blob)),
  )
  return found
}

async function manifestBlob({ hash, bytes, content }: Blob): Promise<Buffer> {
  const tooLarge = () => new SourceError('SRC_REFUSED', `${short(hash)} is too large for a list of files`)
  if (bytes > MANIFEST_BLOB_BYTES_MAX) throw tooLarge()
  const pieces: Uint8Array[] = []
  for await (const piece of content) pieces.push(piece)
  const blob = Buffer.concat(pieces)
  if (hashOf(blob) === hash) return blob
  throw new SourceError('SRC_FAILED', `the content of the blob ${short(hash)} has changed on its way`)
}

/**
 * Stores a manifest, and checks that each page encodes back to its hash, even if the page is stored already. Every host encodes the
 * pages from their entries, so the first host must refuse a page that the others could not reproduce.
 */
async function verifyAndStoreManifest(
  manifest: Manifest,
  pages: readonly ManifestPage[],
  store: BlobStore,
  writer: BlobWriter,
): Promise<void> {
  for await (const some of inBatches(pages, PAGES_AT_ONCE))
    for (const page of some) {
      if (soundPages.has(page) && !store.lacks(page.hash)) continue
      if ((await writer.add([pageBlob(page)])).hash !== page.hash)
        throw new SourceError('SRC_REFUSED', 'the list of its files is garbled')
      soundPages.add(page)
    }
  if (store.lacks(manifest.id)) await writer.add([rootBlob(manifest)], manifest.id)
}

/** The lengths of the lacking files, by hash. A list that lied about them would get round the limit of a revision. */
async function lackingOf(
  pages: readonly ManifestPage[],
  store: BlobStore,
): Promise<ReadonlyMap<string, number>> {
  const lacking = new Map<string, number>()
  for await (const some of inBatches(pages, PAGES_AT_ONCE)) {
    for (const entry of some.flatMap(({ entries }) => entries)) {
      if (entry.kind !== 'file') continue
      if (store.lacks(entry.hash)) lacking.set(entry.hash, entry.bytes)
      else if (store.bytesOf(entry.hash) !== entry.bytes)
        refuse(entry.path, 'has another size than the list of files says')
    }
  }
  return lacking
}
