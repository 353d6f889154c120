/*
 * Contents are stored as blobs, each only once, in packs below `data`. A pack ends with the list of its blobs and the length of that
 * list. The files below `index` repeat those lists, and restic believes them without a look at the packs.
 */

import { idOf, type Repository } from './repository.ts'
import { complaintOf, Failure } from './run.ts'

const PACK_BYTES = 16 * 2 ** 20
const LENGTH_BYTES = 4

/** The lists of files and their contents never share a pack. */
export type BlobKind = 'tree' | 'data'

/** What the index says about a pack. */
export interface Pack {
  readonly name: string
  readonly size: number
  readonly kind: BlobKind
  readonly blobs: readonly { readonly id: string; readonly start: number; readonly end: number }[]
}

/** The blobs of a repository. All methods throw Failure. */
export class Blobs {
  /** The packs that the index lists, and those that this run has written. */
  readonly packs = new Map<string, Pack>()
  readonly #repository: Repository
  readonly #packOf = new Map<string, Pack>()
  readonly #waiting = { data: new Map<string, Buffer>(), tree: new Map<string, Buffer>() }
  readonly #written: Pack[] = []
  readonly #downloaded = new Map<string, Buffer>()

  constructor(repository: Repository) {
    this.#repository = repository
  }

  /** Reads the index of a repository. */
  static async load(repository: Repository): Promise<Blobs> {
    const blobs = new Blobs(repository)
    for (const { name } of await repository.list('index'))
      for (const pack of await repository.loadJson<Pack[]>('index', name)) blobs.#note(pack)
    return blobs
  }

  has(id: string): boolean {
    return this.#packOf.has(id) || this.#waiting.data.has(id) || this.#waiting.tree.has(id)
  }

  async read(id: string): Promise<Buffer> {
    const { name, blobs } = this.#packOf.get(id) ?? {}
    if (name === undefined) throw new Failure(`id ${id} not found in repository`)
    const bytes = this.#downloaded.get(name) ?? (await this.#repository.load('data', name))
    this.#downloaded.set(name, bytes)
    const { start, end } = blobs?.find((each) => each.id === id) ?? {}
    return this.#repository.unseal(bytes.subarray(start, end))
  }

  /** Stores a blob, also if the repository has it already. It may wait in memory until `flush`. */
  async write(kind: BlobKind, content: Buffer): Promise<void> {
    const waiting = this.#waiting[kind].set(idOf(content), content)
    if (waiting.values().reduce((sum, { length }) => sum + length, 0) >= PACK_BYTES) await this.#upload(kind)
  }

  /** Uploads the waiting blobs, and returns all packs that this run has written. No index lists them yet. */
  async flush(): Promise<readonly Pack[]> {
    for (const kind of ['data', 'tree'] as const) if (this.#waiting[kind].size > 0) await this.#upload(kind)
    return this.#written
  }

  /** Reads the list at the end of a pack; null if that is damaged. */
  async inspect(name: string): Promise<Pack | null> {
    const bytes = await this.#repository.load('data', name)
    const end = bytes.length - LENGTH_BYTES
    try {
      const list = this.#repository.unseal(bytes.subarray(end - (end < 0 ? 0 : bytes.readUInt32LE(end)), end))
      return { name, size: bytes.length, ...JSON.parse(list.toString()) }
    } catch (error) {
      complaintOf(error)
      return null
    }
  }

  async #upload(kind: BlobKind): Promise<void> {
    const pieces: Buffer[] = []
    let end = 0
    const blobs = [...this.#waiting[kind]].map(([id, content]) => {
      const [start, piece] = [end, this.#repository.seal(content)]
      pieces.push(piece)
      end += piece.length
      return { id, start, end }
    })
    const list = this.#repository.seal(Buffer.from(JSON.stringify({ kind, blobs })))
    const bytes = Buffer.concat([...pieces, list, Buffer.alloc(LENGTH_BYTES)])
    bytes.writeUInt32LE(list.length, end + list.length)
    const pack = { name: await this.#repository.save('data', bytes), size: bytes.length, kind, blobs }
    this.#waiting[kind].clear()
    this.#written.push(pack)
    this.#note(pack)
  }

  #note(pack: Pack): void {
    this.packs.set(pack.name, pack)
    for (const { id } of pack.blobs) this.#packOf.set(id, pack)
  }
}
