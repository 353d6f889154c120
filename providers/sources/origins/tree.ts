import type { BlobWriter, Content, StoredBlob } from '../blobs.ts'
import { checkLink, checkPath, type FileEntry, refuse, type SourceEntry } from '../entry.ts'
import { FolderCount } from '../folder-count.ts'
import { buildManifest, checkCount, type Manifest } from '../manifest.ts'
import type { OriginFile, TreeBuilder } from './fetcher.ts'

/** The blobs that earlier fetches of an origin have stored, by path, with the version that each had. */
export type KnownFiles = Map<string, StoredBlob & { readonly version: string }>

/** Collects the tree of one fetch: the contents go to the writer as they come, and the entries become a manifest. */
export class FetchedTree implements TreeBuilder {
  readonly #writer: Pick<BlobWriter, 'add'>
  readonly #known: KnownFiles
  readonly #bytesMax: number
  readonly #entries: SourceEntry[] = []
  readonly #files = new Map<string, FileEntry>()
  readonly #folders = new Set<string>()
  #folderCount = new FolderCount()
  #bytes = 0

  /** It adds to `known` at once, so that a fetch which breaks off need not download the same files again. */
  constructor(writer: Pick<BlobWriter, 'add'>, known: KnownFiles, bytesMax: number) {
    this.#writer = writer
    this.#known = known
    this.#bytesMax = bytesMax
  }

  reuse({ path, isExecutable, version }: OriginFile): boolean {
    const known = this.#known.get(path)
    if (known === undefined || known.version !== version) return false
    this.#count(path, known.bytes)
    this.#add({ kind: 'file', path, hash: known.hash, bytes: known.bytes, isExecutable })
    return true
  }

  async file({ path, isExecutable, version }: OriginFile, content: Content): Promise<void> {
    checkPath(path)
    const { hash, bytes } = await this.#writer.add(this.#counted(path, content))
    this.#add({ kind: 'file', path, hash, bytes, isExecutable })
    if (version !== undefined) this.#known.set(path, { version, hash, bytes })
  }

  copy({ path, isExecutable }: OriginFile, from: string): boolean {
    const original = this.#files.get(from)
    if (original === undefined) return false
    checkPath(path)
    this.#count(path, original.bytes)
    this.#add({ ...original, path, isExecutable })
    return true
  }

  link(path: string, target: string): void {
    checkPath(path)
    checkLink(path, target)
    this.#add({ kind: 'link', path, target })
  }

  folder(path: string): void {
    checkPath(path)
    // Most of them turn out not to be empty, and then do not count as entries.
    this.#folders.add(path)
    this.#folderCount.add({ kind: 'folder', path })
  }

  clear(): void {
    this.#entries.length = 0
    this.#files.clear()
    this.#folders.clear()
    this.#folderCount = new FolderCount()
    this.#bytes = 0
  }

  /** @throws SourceError as `buildManifest` */
  async manifest(): Promise<Manifest> {
    const folders = Array.from(this.#folders, (path): SourceEntry => ({ kind: 'folder', path }))
    const manifest = await buildManifest([...this.#entries, ...folders])
    // Files that have gone are forgotten once they are as many as the others.
    if (this.#known.size > 2 * manifest.files)
      for (const path of this.#known.keys()) if (!this.#files.has(path)) this.#known.delete(path)
    return manifest
  }

  #add(entry: SourceEntry): void {
    checkCount(this.#entries.push(entry))
    this.#folderCount.add(entry)
    if (entry.kind === 'file') this.#files.set(entry.path, entry)
  }

  async *#counted(path: string, content: Content): AsyncGenerator<Uint8Array> {
    for await (const piece of content) {
      this.#count(path, piece.length)
      yield piece
    }
  }

  #count(path: string, bytes: number): void {
    this.#bytes += bytes
    if (this.#bytes > this.#bytesMax)
      refuse(
        path,
        `takes the files beyond ${this.#bytesMax / 2 ** 20} MiB; the setting files.size_max_mb allows more`,
      )
  }
}
