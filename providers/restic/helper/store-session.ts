import { randomUUID } from 'node:crypto'
import { createWriteStream } from 'node:fs'
import { mkdir, readdir, rename, rm, statfs } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { SerialQueue } from '../../../runtime/serial-queue.ts'
import { sized } from '../../../runtime/words.ts'
import { isWithin } from '../../helpers/mounts.ts'
import {
  createFolder,
  hostPathOf,
  mountedPaths,
  resolveMounted,
  statIfThere,
  syncFolder,
  unlessMissing,
} from '../../host-files/helper/host-files.ts'
import { reserveBytes } from '../../pools/helper/space.ts'
import { ResticError } from '../errors.ts'

export const FILE_TYPES = ['data', 'index', 'keys', 'locks', 'snapshots']
/** Holds files while they arrive. restic ignores this folder. */
const PARTIAL = 'tmp'
const DAMAGED = 'damaged'
const SYSTEM_MOUNTS = ['/', '/home', '/run', '/tmp', '/var']
/** Another host may write to the same network share, so only old partial files are certainly abandoned. */
const ABANDONED_MS = 10 * 60_000
const BUFFER_BYTES = 1024 * 1024
/** Two hosts may create the same repository at once, and only one may succeed. */
const creations = new SerialQueue()

/** The access of one run of restic to a repository on this host, which has the layout of restic's local backend. */
export class StoreSession {
  readonly #folder: string
  /** The user's target names the folder that contains this repository, instead of using the default one. */
  readonly #isNamed: boolean
  /** What must not outlast the run: its locks, and the key of a repository that it has not finished creating. */
  readonly #transient = new Set<string>()
  #isClosed = false

  private constructor(folder: string, isNamed: boolean) {
    this.#folder = folder
    this.#isNamed = isNamed
  }

  /** Opens a session on a repository. @param path the folder that the target names; null for the default one in `dataDir` */
  static async open(dataDir: string, path: string | null, name: string): Promise<StoreSession> {
    if (/^\.{0,2}$|\//.test(name))
      throw new ResticError('RESTIC_INVALID', `"${name}" cannot name a repository`)
    const parent = await resolveMounted(path ?? join(dataDir, '.backups'))
    if (path !== null && !(await statIfThere(parent))?.isDirectory())
      throw new ResticError(
        'RESTIC_AWAY',
        `the folder "${path}" does not exist; mount its disk, or create it`,
      )
    return new StoreSession(join(parent, name), path !== null)
  }

  /** Refuses a target that is an empty folder on a system disk, as the mount point of a missing disk is. @throws ResticError `RESTIC_BARE` */
  async refuseBareFolder(): Promise<void> {
    const parent = dirname(this.#folder)
    const mounts = mountedPaths().filter((point) => isWithin(parent, point))
    const nearest = mounts.sort((a, b) => b.length - a.length)[0] ?? ''
    if (!this.#isNamed || !SYSTEM_MOUNTS.includes(hostPathOf(nearest))) return
    if ((await readdir(parent)).length === 0)
      throw new ResticError('RESTIC_BARE', `"${hostPathOf(parent)}" is an empty folder on the system disk`)
  }

  /** Returns the host's path of the repository; null if that has not been created, or cannot be looked at. */
  async existingFolder(): Promise<string | null> {
    const config = await statIfThere(this.pathOf('config', '')).catch(() => null)
    return config === null ? null : hostPathOf(this.#folder)
  }

  /** Returns the path of a file of the repository. @param id empty for the type `config` */
  pathOf(type: string, id: string): string {
    return join(this.#folder, type, type === 'data' ? id.slice(0, 2) : '', id)
  }

  async create(): Promise<void> {
    await mkdir(dirname(this.#folder), { recursive: true })
    for (const name of ['', ...FILE_TYPES]) await createFolder(join(this.#folder, name))
  }

  async list(type: string): Promise<{ name: string; size: number }[]> {
    const folder = join(this.#folder, type)
    const files = []
    for (const path of (await readdir(folder, { recursive: true }).catch(unlessMissing)) ?? []) {
      const stats = await statIfThere(join(folder, path))
      if (stats?.isFile()) files.push({ name: basename(path), size: stats.size })
    }
    return files
  }

  /** Stores a file durably, and either whole or not at all. */
  async write(type: string, id: string, bytes: number, body: AsyncIterable<Buffer>): Promise<void> {
    // Only data files need room beyond the reserve. The others are small, and a full repository needs them to delete old backups.
    if (type === 'data') await this.#demandRoom(bytes)
    if (type === 'locks') await this.#removeAbandoned()
    const path = this.pathOf(type, id)
    const partial = this.pathOf(PARTIAL, randomUUID())
    for (const file of [path, partial]) await createFolder(dirname(file))
    try {
      const options = { flags: 'wx', mode: 0o600, flush: true, highWaterMark: BUFFER_BYTES }
      await pipeline(body, createWriteStream(partial, options))
      if (this.#isClosed) throw new Error('the run of restic has ended')
      await (type === 'config'
        ? creations.run(() => this.#finishCreation(partial, path))
        : rename(partial, path))
    } catch (error) {
      await rm(partial, { force: true })
      throw error
    }
    if (type === 'locks' || type === 'keys') this.#transient.add(path)
    await syncFolder(dirname(path))
  }

  async remove(type: string, id: string): Promise<void> {
    const path = this.pathOf(type, id)
    await rm(path, { force: true })
    this.#transient.delete(path)
    // After a power cut, no index or restic snapshot may come back whose data were deleted, and no lock that keeps other hosts out.
    if (['index', 'snapshots', 'locks'].includes(type)) await syncFolder(dirname(path))
  }

  /** Moves a pack to where restic does not look. */
  async setAside(id: string): Promise<void> {
    const [pack, kept] = [this.pathOf('data', id), this.pathOf(DAMAGED, id)]
    await createFolder(dirname(kept))
    await rename(pack, kept)
    for (const file of [kept, pack]) await syncFolder(dirname(file))
  }

  /** Drops the locks of the run, which cannot reach the repository any more. Never rejects. */
  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.allSettled([...this.#transient].map((path) => rm(path)))
  }

  async #finishCreation(partial: string, config: string): Promise<void> {
    if ((await statIfThere(config)) !== null || this.#isClosed)
      throw new ResticError('RESTIC_FAILED', 'another host has just created the repository; try again')
    this.#transient.clear()
    await rename(partial, config)
  }

  async #demandRoom(bytes: number): Promise<void> {
    const { bavail, blocks, bsize } = await statfs(this.#folder)
    // Some FUSE file systems report no size.
    if (blocks === 0) return
    const reserve = Math.min(reserveBytes(blocks * bsize), (blocks * bsize) / 4)
    if (bavail * bsize - bytes < reserve)
      throw new ResticError(
        'RESTIC_FULL',
        `the disk is full, except for a reserve of ${sized(reserve)}; free some space there, or keep fewer backups`,
      )
  }

  async #removeAbandoned(): Promise<void> {
    for (const { name } of await this.list(PARTIAL)) {
      const stats = await statIfThere(this.pathOf(PARTIAL, name))
      if (/^[\da-f-]{36}$/.test(name) && stats !== null && Date.now() - stats.mtimeMs > ABANDONED_MS)
        await this.remove(PARTIAL, name)
    }
  }
}
