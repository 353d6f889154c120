/*
 * Access to the host's volumes and folders through Docker, since the agent may not open them. Begin at `Storage`. The other files of this
 * folder list mounts, and keep volumes from being pruned (`anchor.ts`).
 */
import { randomBytes } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { posix } from 'node:path'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import type Docker from 'dockerode'
import { messageOf } from '../../../../runtime/errors.ts'
import { countGarbage } from '../../../../runtime/garbage.ts'
import { Semaphore } from '../../../../runtime/semaphore.ts'
import { entriesOf, isLostAndFound, TYPES, tarOf } from '../../../../runtime/tar.ts'
import { agree, type DockerEngine } from '../../../docker/engine/docker-engine.ts'
import { refusalIn, unlessStatus } from '../../../docker/engine/refusals.ts'
import { DockerError } from '../../../docker/errors.ts'
import { HelperContainers } from '../../../helpers/containers.ts'
import { OneOffHelpers, type OneOffSpec, oneOffName } from '../../../helpers/one-off.ts'
import { ProjectError } from '../../model/errors.ts'
import type { DataPlace } from '../../model/project.ts'
import { pathBelow } from '../../spec/mounts.ts'
import { Anchor } from './anchor.ts'

/** What lies at a path of the host. */
export type PathContent = 'missing' | 'empty' | 'filled' | 'file'

/**
 * Tells what a folder has at a relative path, without following a link at its end; null if nothing is there. `leadsTo` is the relative
 * path at which a link ends, and null if that is outside the folder.
 */
export type EntryAt = (
  subpath: string,
) => Promise<{ readonly type: 'folder' | 'file' | 'link' | 'other'; readonly leadsTo: string | null } | null>

/** The new content of a file, and the name under which its old content is kept. */
interface ReplacedFile {
  readonly name: string
  readonly formerName: string
  readonly content: Buffer
  readonly isWhole: (content: Buffer) => boolean
}

/** A transfer of files to or from Docker fails if no byte has moved for this long. */
export const STALL_MS = 60_000
/** The name of the top entry in the tar archives that `Storage.read` gives and `Storage.write` takes, unless they hold a single file. */
export const TOP = 'data'

/** The label of the Docker volumes that are bound to a folder in a btrfs pool. Its value is the name of the pool. */
export const POOL_LABEL = 'io.constellation.pool'
/** The label of a blocker: an unmountable placeholder for a volume whose data have moved away. Its value is the host that has the data. */
export const BLOCKER_LABEL = 'io.constellation.moved-to'

/** The label of the helper containers through which `Storage` reads and writes volumes and folders. Its value is the name of the node. */
const LABEL = 'io.constellation.data-access'
const CALL_MS = 60_000
const DELETE_MS = 30 * 60_000
/** How many paths share a helper container in `lookAll`. Docker mounts all of them for each archive that it reads. */
const PATHS_MAX = 8
const CALLS_AT_ONCE_MAX = 8
/** The bits of Go's `FileMode` that tell whether a path is a folder, a symbolic link or a special file. */
const GO_MODE = { types: 0x8f280000, folder: 0x80000000, link: 0x08000000 } as const

/**
 * Reads and writes the volumes and folders of this host. The agent may not open them, but Docker's archive API reaches
 * whatever is mounted into a container, even into one of an empty image that never starts. All methods throw DockerError.
 */
export class Storage {
  readonly anchor: Anchor
  readonly containers: HelperContainers
  readonly #engine: Pick<DockerEngine, 'use'>
  readonly #helpers: OneOffHelpers
  readonly #beforeCreating: PathHook | undefined

  /** @param beforeCreating is awaited before a folder is created */
  constructor(engine: Pick<DockerEngine, 'use'>, node: string, beforeCreating?: PathHook) {
    this.#beforeCreating = beforeCreating
    this.#engine = engine
    this.containers = new HelperContainers(engine, CALL_MS)
    this.#helpers = new OneOffHelpers({ label: LABEL, owner: node }, this.containers)
    this.anchor = new Anchor(engine, node)
  }

  /** Makes any call to Docker, with a generous time limit, since Docker is slow while data are being written. */
  call<T>(signal: AbortSignal, call: (docker: Docker, abortSignal: AbortSignal) => Promise<T>): Promise<T> {
    return this.#engine.use(signal, call, CALL_MS)
  }

  /** Tells whether the container engine is Podman, whose archive API names tar entries differently and may drop uploads into a mounted volume. */
  async isPodman(signal: AbortSignal): Promise<boolean> {
    const ask = (docker: Docker, abortSignal: AbortSignal) =>
      (docker.version as (options: object) => Promise<unknown>).call(docker, { abortSignal })
    return agree(await this.call(signal, ask)).product === 'podman'
  }

  listContainers(options: Docker.ContainerListOptions, signal: AbortSignal): Promise<Docker.ContainerInfo[]> {
    return this.call(signal, (docker, abortSignal) => docker.listContainers({ ...options, abortSignal }))
  }

  inspectContainer(id: string, signal: AbortSignal): Promise<Docker.ContainerInspectInfo> {
    return this.call(signal, (docker, abortSignal) => docker.getContainer(id).inspect({ abortSignal }))
  }

  removeContainer(id: string, signal: AbortSignal): Promise<void> {
    return this.call(signal, (docker, abortSignal) =>
      docker.getContainer(id).remove({ abortSignal } as object),
    )
  }

  inspectImage(name: string, signal: AbortSignal): Promise<Docker.ImageInspectInfo> {
    return this.call(signal, (docker, abortSignal) =>
      docker.getImage(name).inspect({ abortSignal } as object),
    )
  }

  /** Inspects a volume; null if it does not exist. */
  volume(name: string, signal: AbortSignal): Promise<Docker.VolumeInspectInfo | null> {
    return this.call(signal, (docker, abortSignal) =>
      docker.getVolume(encodeURIComponent(name)).inspect({ abortSignal }),
    ).catch(unlessStatus(404))
  }

  /** Tells whether a volume or host path exists. A placeholder volume for data that have moved away does not count, nor does a dangling link. */
  async has(place: DataPlace, signal: AbortSignal): Promise<boolean> {
    if ('path' in place) return (await this.existing([place.path], signal)).size > 0
    const volume = await this.volume(place.volume, signal)
    return volume !== null && volume.Labels?.[BLOCKER_LABEL] === undefined
  }

  /** Returns those host paths that exist. This is much cheaper than `lookAll`, because Docker mounts and reads nothing. */
  async existing(paths: readonly string[], signal: AbortSignal): Promise<ReadonlySet<string>> {
    return new Set((await this.#visitExisting(paths, signal, async () => null)).keys())
  }

  async look(path: string, signal: AbortSignal): Promise<PathContent> {
    return (await this.lookAll([path], signal)).get(path) ?? 'missing'
  }

  /** Returns for each existing host path whether it is a file, an empty folder or a filled one. */
  async lookAll(paths: readonly string[], signal: AbortSignal): Promise<ReadonlyMap<string, PathContent>> {
    const rest = [...(paths.length > PATHS_MAX ? await this.existing(paths, signal) : paths)]
    const parts = Array.from({ length: Math.ceil(rest.length / PATHS_MAX) }, () => rest.splice(0, PATHS_MAX))
    const found = await concurrently(parts, signal, (part) =>
      this.#visitExisting(part, signal, (id, target) => this.readContainer(id, target, signal, contentOf)),
    )
    return new Map(found.flatMap((each) => [...each]))
  }

  /** Calls `use` with a function that looks up single paths within a host folder. If the folder is missing, `use` is not called. */
  async explore(
    folder: string,
    signal: AbortSignal,
    use: (entryAt: EntryAt) => Promise<void>,
  ): Promise<void> {
    // The folder is mounted at a random path, so that a symbolic link that leaves the folder cannot name a path that leads back into it.
    const top = `/${randomBytes(8).toString('hex')}`
    const entryIn = async (id: string, subpath: string): ReturnType<EntryAt> => {
      const answer = (await this.call(signal, (docker, abortSignal) =>
        docker.getContainer(id).infoArchive({ path: posix.join(top, subpath), abortSignal }),
      ).catch(unlessStatus(404))) as IncomingMessage | null
      if (answer === null) return null
      const { type, linkTarget } = pathStatOf(answer)
      return { type, leadsTo: type === 'link' ? pathBelow(top, linkTarget) : null }
    }
    await this.#mounting(mountOf({ path: folder }, top, true), signal, (id) =>
      use((subpath) => entryIn(id, subpath)),
    ).catch(unlessMissingPath)
  }

  /** Creates a volume with these labels, or a folder with its parents. An existing one stays as it is. */
  async create(place: DataPlace, labels: Record<string, string>, signal: AbortSignal): Promise<void> {
    if ('volume' in place) {
      const volume = { Name: place.volume, Labels: labels }
      await this.call(signal, (docker, abortSignal) => docker.createVolume({ ...volume, abortSignal }))
      return
    }
    await this.createFolders([place.path], signal)
  }

  /** Creates host folders with their parents, through one helper container. Existing folders stay as they are. */
  async createFolders(paths: readonly string[], signal: AbortSignal): Promise<void> {
    if (paths.length === 0) return
    for (const path of paths) await this.#beforeCreating?.(path, signal)
    // Only `Binds`, the older form of a mount, creates a missing source folder, and only once Docker actually mounts it.
    await this.#mounting(
      { Binds: paths.map((path, index) => `${path}:/${TOP}${index || ''}`) },
      signal,
      (id) =>
        this.call(signal, async (docker, abortSignal) => {
          const answer = await docker.getContainer(id).infoArchive({ path: `/${TOP}`, abortSignal })
          ;(answer as IncomingMessage).resume()
        }),
    )
  }

  /**
   * Passes a volume or path to `use` as a tar whose top entry is called `top`. A missing volume would be created, so ask `has` first.
   * @param subpath reads only this entry, whose base name the top entry then has. No link on the way leads out of the volume or folder
   */
  read<T>(
    place: DataPlace,
    top: string,
    signal: AbortSignal,
    use: (tar: AsyncIterable<Buffer>) => Promise<T>,
    subpath = '',
  ): Promise<T> {
    const path = `/in/${top}`
    return this.#mounting(mountOf(place, path, true), signal, (id) =>
      this.readContainer(id, posix.join(path, subpath), signal, use),
    )
  }

  /** Unpacks a tar into a folder of a container. */
  writeContainer(id: string, folder: string, tar: AsyncIterable<Buffer>, signal: AbortSignal): Promise<void> {
    return this.#put(id, tar, signal, STALL_MS, folder)
  }

  /** Unpacks a folder's tar from `read` over an existing volume or folder, which gets the owner and the mode of the tar's top entry. */
  write(place: DataPlace, tar: AsyncIterable<Buffer> | Buffer, signal: AbortSignal): Promise<void> {
    // The tar is unpacked at the container's root, because Docker refuses symbolic links that lead out of the folder it unpacks in.
    return this.#mounting(mountOf(place, `/${TOP}`, false), signal, (id) =>
      this.#put(id, tar, signal, STALL_MS, '/'),
    )
  }

  /** Unpacks a tar into an existing folder. Each entry replaces the file or folder of the same name, unless both are folders. */
  writeInto(folder: string, tar: AsyncIterable<Buffer> | Buffer, signal: AbortSignal): Promise<void> {
    return this.#mounting(mountOf({ path: folder }, '/in', false), signal, (id) =>
      this.#put(id, tar, signal, STALL_MS),
    )
  }

  /**
   * Replaces a small file in an existing folder. Docker can neither rename nor fsync, so a power cut or a full disk can leave the
   * new file empty or cut off. The old file is therefore hard-linked as `formerName` first, unless `isWhole` rejects its content.
   */
  replaceFile(folder: string, file: ReplacedFile, signal: AbortSignal): Promise<void> {
    const { name, formerName, content, isWhole } = file
    return this.#mounting(mountOf({ path: folder }, '/in', false), signal, async (id) => {
      const put = (tar: Buffer) => this.#put(id, tar, signal, STALL_MS)
      const old = await this.readContainer(id, `/in/${name}`, signal, firstContentOf).catch(unlessStatus(404))
      if (old === null) await put(tarOf(formerName, { linkTo: name })).catch(unlessRefused)
      else if (isWhole(old)) await put(tarOf(formerName, { linkTo: name }))
      await put(tarOf(name, content))
    })
  }

  /** Deletes a volume. Returns false if a container uses it, other than the anchor container, which only protects it from pruning. */
  async deleteVolume(name: string, signal: AbortSignal): Promise<boolean> {
    await this.#helpers.sweep(signal)
    const remove = (docker: Docker, abortSignal: AbortSignal) =>
      docker.getVolume(encodeURIComponent(name)).remove({ abortSignal })
    const attempt = async (): Promise<boolean> => {
      const done = this.#engine.use(signal, remove, DELETE_MS).catch(unlessStatus(404))
      return (await done.then(() => true, unlessStatus(409))) !== null
    }
    return (await attempt()) || this.anchor.release(name, signal, attempt)
  }

  /** Deletes a file, or a folder with its contents. Symbolic links in `relative` cannot lead the deletion out of `root`. */
  async deletePath(root: string, relative: string, signal: AbortSignal): Promise<void> {
    // A missing path is skipped, because the deletion would create the folders above it.
    if (await this.has({ path: posix.join(root, relative) }, signal))
      await this.deleteFrom(root, [relative], signal)
  }

  /** Deletes the files and folders `names` from an existing folder, in the given order. Missing ones are no error. */
  deleteFrom(folder: string, names: readonly string[], signal: AbortSignal): Promise<void> {
    return this.#mounting(mountOf({ path: folder }, '/in', false), signal, async (id) => {
      const put = (tar: Buffer) => this.#put(id, tar, signal, DELETE_MS)
      for (const name of names) {
        // Docker's archive API cannot delete files. But it removes an existing file before it creates a hard link there, even if the link then fails.
        await put(tarOf(name, Buffer.alloc(0)))
        await put(tarOf(name, { linkTo: `.${randomBytes(8).toString('hex')}` })).catch(unlessRefused)
      }
    })
  }

  /**
   * Calls `visit` for each host path that exists, with a container that mounts it at `target`. The paths share that container,
   * because Docker syncs its disk several times for each container, whereas it refuses one with a missing path at once.
   */
  async #visitExisting<T>(
    paths: readonly string[],
    signal: AbortSignal,
    visit: (id: string, target: string) => Promise<T>,
  ): Promise<ReadonlyMap<string, T>> {
    const results = new Map<string, T>()
    const targetOf = (index: number): string => `/in/${index}/${TOP}`
    const visitAll = async (some: readonly string[]): Promise<boolean> => {
      if (some.length === 0) return true
      const Mounts = some.flatMap((path, index) => mountOf({ path }, targetOf(index), true).Mounts ?? [])
      try {
        await this.#mounting({ Mounts }, signal, async (id) => {
          for (const [index, path] of some.entries()) results.set(path, await visit(id, targetOf(index)))
        })
        return true
      } catch (error) {
        if (!isMissingPath(error)) throw error
        return false
      }
    }
    const all = [...new Set(paths)]
    if ((await visitAll(all)) || all.length === 1) return results
    const areMissing = await concurrently(all, signal, (path) => this.#isSurelyMissing(path, signal))
    const rest = all.filter((_, index) => !areMissing[index])
    if (!(await visitAll(rest))) await concurrently(rest, signal, (path) => visitAll([path]))
    return results
  }

  /** Tells whether a host path is missing. A second, impossible mount keeps Docker from creating a container, and its error names the first missing path. */
  async #isSurelyMissing(path: string, signal: AbortSignal): Promise<boolean> {
    const nowhere = `/${randomBytes(8).toString('hex')}`
    const Mounts = [path, nowhere].flatMap(
      (each, index) => mountOf({ path: each }, `/in/${index}`, true).Mounts ?? [],
    )
    return this.#mounting({ Mounts }, signal, async () => false).catch((error) => {
      if (!isMissingPath(error)) throw error
      return refusalIn(error)?.message.endsWith(`does not exist: ${path}`) === true
    })
  }

  /** Reads a file or folder from a container, and passes it to `use` as a tar. */
  readContainer<T>(
    id: string,
    path: string,
    signal: AbortSignal,
    use: (tar: AsyncIterable<Buffer>) => Promise<T>,
  ): Promise<T> {
    return this.#transfer(signal, async (watched, until) => {
      const ask = (docker: Docker, abortSignal: AbortSignal) =>
        docker.getContainer(id).getArchive({ path, abortSignal })
      return use(watched((await this.#engine.use(until, ask, Infinity)) as IncomingMessage))
    })
  }

  #put(
    id: string,
    tar: AsyncIterable<Buffer> | Buffer,
    signal: AbortSignal,
    stallMs: number,
    path = '/in',
  ): Promise<void> {
    const put = async (watched: Watch, until: AbortSignal) => {
      const body = Buffer.isBuffer(tar) ? tar : Readable.from(watched(tar), { objectMode: false })
      const send = (docker: Docker, abortSignal: AbortSignal) =>
        docker.getContainer(id).putArchive(body, { path, abortSignal })
      await this.#engine.use(until, send, Infinity).catch((error) => {
        // If the uploaded stream itself has failed, that error is thrown instead of Docker's.
        throw (body instanceof Readable && body.errored) || error
      })
    }
    return this.#transfer(signal, put, stallMs)
  }

  /** Runs a transfer with a stall timeout. The signal given to `work` aborts when no chunk has passed `watched` for `stallMs`, and at the end. */
  async #transfer<T>(
    signal: AbortSignal,
    work: (watched: Watch, until: AbortSignal) => Promise<T>,
    stallMs = STALL_MS,
  ): Promise<T> {
    const end = new AbortController()
    const stalled = () => new ProjectError('PRJ_FAILED', `no byte has moved for ${stallMs / 1000} s`)
    const timer = setTimeout(() => end.abort(stalled()), stallMs)
    async function* watched(stream: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
      for await (const chunk of stream) {
        timer.refresh()
        countGarbage(chunk.length)
        yield chunk
      }
    }
    try {
      return await work(watched, AbortSignal.any([signal, end.signal]))
    } catch (error) {
      end.signal.throwIfAborted()
      throw error
    } finally {
      clearTimeout(timer)
      end.abort()
    }
  }

  /** Gives `use` a container that has these mounts and never starts. */
  #mounting<T>(
    { Mounts: mounts = [], ...hostConfig }: Docker.HostConfig,
    signal: AbortSignal,
    use: (id: string) => Promise<T>,
  ): Promise<T> {
    const spec: OneOffSpec = { lifetime: 'never-started', args: ['/never-started'], mounts, hostConfig }
    return this.#helpers.use(oneOffName('data'), spec, signal, use)
  }
}

type PathHook = (path: string, signal: AbortSignal) => Promise<void>
type Watch = (stream: AsyncIterable<Buffer>) => AsyncIterable<Buffer>

/** Runs a task that calls Docker for each of `items`. It waits for all tasks even after a failure, so that none leaves a container behind. */
async function concurrently<Item, Result>(
  items: readonly Item[],
  signal: AbortSignal,
  task: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const turns = new Semaphore(CALLS_AT_ONCE_MAX)
  const results = items.map((item) => turns.run(() => task(item), signal))
  await Promise.allSettled(results)
  return Promise.all(results)
}

/** Parses Docker's answer to a stat request for a path in a container into the file type and the link target. */
export function pathStatOf(answer: IncomingMessage): {
  readonly type: 'folder' | 'file' | 'link' | 'other'
  readonly linkTarget: string
} {
  const header = String(answer.resume().headers['x-docker-container-path-stat'])
  const { mode, linkTarget } = JSON.parse(Buffer.from(header, 'base64').toString())
  if (mode & GO_MODE.link) return { type: 'link', linkTarget }
  return { type: mode & GO_MODE.folder ? 'folder' : mode & GO_MODE.types ? 'other' : 'file', linkTarget }
}

/** Tells whether an error means that Docker has refused a bind mount because its source path is missing. */
export function isMissingPath(error: unknown): boolean {
  return (
    refusalIn(error)?.status === 400 && /source path does not exist|not a directory/.test(messageOf(error))
  )
}

/** Turns Docker's error about the missing source of a bind mount into null, and throws any other error. */
export function unlessMissingPath(error: unknown): null {
  if (isMissingPath(error)) return null
  throw error
}

/** Ignores the refusal of a hard link to a missing file. By then Docker has deleted the file that had the name of the link. */
function unlessRefused(error: unknown): void {
  if (!(error instanceof DockerError && error.code === 'DKR_REFUSED')) throw error
}

async function firstContentOf(tar: AsyncIterable<Buffer>): Promise<Buffer | null> {
  for await (const { content } of entriesOf(tar)) return await buffer(content)
  return null
}

/** Tells whether a tar holds a single file, an empty folder or a filled one, and reads no more of it than that takes. */
async function contentOf(tar: AsyncIterable<Buffer>): Promise<PathContent> {
  let found: PathContent = 'file'
  for await (const entry of entriesOf(tar)) {
    if (entry.name !== TOP && !isLostAndFound(entry)) return 'filled'
    if (entry.type !== TYPES.folder) return 'file'
    found = 'empty'
  }
  return found
}

function mountOf(place: DataPlace, Target: string, ReadOnly: boolean): Docker.HostConfig {
  const source =
    'volume' in place
      ? { Type: 'volume' as const, Source: place.volume }
      : { Type: 'bind' as const, Source: place.path }
  return { Mounts: [{ ...source, Target, ReadOnly }] }
}

/** Docker's `info` call with an abort signal, which the types of dockerode lack. */
export interface InfoClient {
  info(options: { readonly abortSignal: AbortSignal }): Promise<{
    readonly SystemTime?: string
    readonly DockerRootDir: string
    readonly SecurityOptions?: readonly string[] | null
  }>
}
