import { randomUUID } from 'node:crypto'
import { readdir, rename, rm, stat } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { pause } from '../../../../runtime/wait.ts'
import { SourceError } from '../../errors.ts'
import type { Git } from './program.ts'

const AT_REST = 'cache.git'
/** Each fetch adds a pack, and git looks into all of them. */
const PACKS_MAX = 100
/** Beyond twice its largest pack, so that a small repository is not fetched whole every few commits. */
const SPARE_BYTES = 32 * 2 ** 20
const MEASURE_EVERY_MS = 250

/**
 * A shallow bare repository that makes the next fetch small. It has a random name while it is in use. So after a kill there is no
 * cache, rather than one with stale locks, and a git that has outlived the agent cannot write into the next one.
 */
export class GitCache {
  readonly repository: string
  readonly #folder: string
  #isThere = false

  private constructor(folder: string) {
    this.#folder = folder
    this.repository = join(folder, `${randomUUID()}.git`)
  }

  /** Takes the cache in this folder, if there is one, and removes all else. */
  static async open(folder: string): Promise<GitCache> {
    const cache = new GitCache(resolve(folder))
    for (const name of await readdir(folder)) {
      if (name !== AT_REST) await remove(join(folder, name))
      else {
        await rename(join(folder, name), cache.repository)
        cache.#isThere = true
      }
    }
    return cache
  }

  get isThere(): boolean {
    return this.#isThere
  }

  /** Begins an empty one for objects with ids like this one. @throws as `Git.stream` */
  async create(git: Git, id: string): Promise<void> {
    await this.discard()
    const format = id.length === 64 ? ['--object-format=sha256'] : []
    await git.text(['init', '--quiet', '--bare', '--template=', ...format], { repository: this.repository })
    this.#isThere = true
  }

  async discard(): Promise<void> {
    this.#isThere = false
    await remove(this.repository)
  }

  /** Runs `work`, and aborts it once it has added more than `bytesMax`. @throws SourceError `SRC_REFUSED` then */
  async bounded<T>(bytesMax: number, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const before = await this.#packs()
    const [tooLarge, ended] = [new AbortController(), new AbortController()]
    const measure = async () => {
      if (sum(await this.#packs(before)) <= bytesMax) return
      const why = `the commit takes more than ${Math.ceil(bytesMax / 2 ** 20)} MiB to download, with what lies outside --path; raise files.size_max_mb`
      tooLarge.abort(new SourceError('SRC_REFUSED', why))
    }
    const watching = (async () => {
      while (!ended.signal.aborted) await pause(MEASURE_EVERY_MS, ended.signal).then(measure)
    })()
    const result = await work(tooLarge.signal).finally(async () => {
      ended.abort()
      await watching
      if (tooLarge.signal.aborted) await this.discard()
    })
    tooLarge.signal.throwIfAborted()
    return result
  }

  /** Keeps it for the next fetch, unless much of it belongs to earlier commits. Never rejects. */
  async close(): Promise<void> {
    try {
      if (this.#isThere && (await this.#tidy())) await rename(this.repository, join(this.#folder, AT_REST))
      else await this.discard()
    } catch {
      // The next fetch removes it.
    }
  }

  /** Removes what a git that was ended has left. False if the rest is not worth keeping. */
  async #tidy(): Promise<boolean> {
    for (const path of await readdir(this.repository, { recursive: true })) {
      if (/(^|\/)(tmp|shallow)_|\.(lock|keep)$/.test(path)) await remove(join(this.repository, path))
    }
    const packs = await this.#packs()
    return packs.size <= PACKS_MAX && sum(packs) <= 2 * Math.max(0, ...packs.values()) + SPARE_BYTES
  }

  /** The size of each pack but the `known` ones, also of one that is arriving. */
  async #packs(known?: ReadonlyMap<string, number>): Promise<ReadonlyMap<string, number>> {
    const folder = join(this.repository, 'objects/pack')
    const sizes = new Map<string, number>()
    for (const name of await readdir(folder).catch(() => [])) {
      if (!/^tmp_pack|\.pack$/.test(name) || known?.has(name)) continue
      sizes.set(name, (await stat(join(folder, name)).catch(() => null))?.size ?? 0)
    }
    return sizes
  }
}

function sum(sizes: ReadonlyMap<string, number>): number {
  return sizes.values().reduce((all, bytes) => all + bytes, 0)
}

function remove(path: string): Promise<void> {
  return rm(path, { recursive: true, force: true, maxRetries: 3 })
}
