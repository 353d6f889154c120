import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { Logger } from 'pino'
import { KeptFile } from '../../../runtime/kept-file.ts'
import { Listeners } from '../../../runtime/listeners.ts'

/** What a container gets of its service's requests: nothing, or a percentage together with the other canaries. */
export type Share = 'none' | { readonly canary: number }

/**
 * The shares that projects give their containers during an update. Labels cannot hold them, because those of a container never
 * change. They are kept in `shares.json`, so that a restart of the agent sends no request to a version that must get none.
 */
export class Shares {
  readonly #file: KeptFile
  readonly #listeners = new Listeners()
  /** By project, then by id of the container. */
  readonly #projects = new Map<string, ReadonlyMap<string, Share>>()

  constructor({ dataDir }: { readonly dataDir: string }, collaborators: { readonly log: Logger }) {
    this.#file = new KeptFile({ path: join(dataDir, 'shares.json'), throttleMs: 0 }, collaborators)
  }

  /** Call it before the first look at the engine. */
  async start(): Promise<void> {
    await this.#file.load((text) => {
      for (const [project, shares] of JSON.parse(text) as [string, [string, Share][]][])
        this.#projects.set(project, new Map(shares))
    }, `cannot use ${this.#file.path}: it is written anew`)
  }

  async stop(): Promise<void> {
    await this.#file.flush().catch(() => {
      // The file has logged why.
    })
  }

  /** Undefined if the labels of the container decide. */
  of(container: string): Share | undefined {
    for (const shares of this.#projects.values()) if (shares.has(container)) return shares.get(container)
    return undefined
  }

  /** Replaces the shares of a project, at once. Resolves when they are on disk. @throws the error of the file system */
  async set(project: string, shares: ReadonlyMap<string, Share>): Promise<void> {
    if (isDeepStrictEqual(new Map(shares), this.#projects.get(project) ?? new Map())) return
    if (shares.size === 0) this.#projects.delete(project)
    else this.#projects.set(project, new Map(shares))
    this.#listeners.notify()
    this.#file.save(() => JSON.stringify([...this.#projects].map(([name, each]) => [name, [...each]])))
    await this.#file.flush()
  }

  /** Returns the function that ends the subscription. */
  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener)
  }
}
