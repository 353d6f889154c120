import { posix } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { isDeepStrictEqual } from 'node:util'
import { isObject, parseJson } from '../../../runtime/json.ts'
import { SerialQueue } from '../../../runtime/serial-queue.ts'
import { compareText } from '../../../runtime/text.ts'
import type { DataPlace } from '../model/project.ts'
import { syncDisksSoon } from './file-systems.ts'
import {
  type BackedUpMark,
  type BlockedMark,
  type Copying,
  type CopyMark,
  type DisksMark,
  type IdentityMark,
  type KeptMark,
  type KnownMark,
  type LeftMark,
  type NoteMark,
  type ProjectMarks,
  type ProofMark,
  RESTORE_STATES,
  type RenamedMark,
  type RestoreMark,
  type ShownMark,
  type UsedMark,
} from './marks.ts'
import { holds } from './places.ts'
import { isMissingPath, type Storage, TOP } from './storage.ts'
import { entriesOf, TYPES, tarOf } from './tar.ts'

type Mark =
  | UsedMark
  | KnownMark
  | IdentityMark
  | BackedUpMark
  | BlockedMark
  | DisksMark
  | LeftMark
  | KeptMark
  | RenamedMark
  | ShownMark
  | CopyMark
  | RestoreMark
  | NoteMark
  | ProofMark
type MarkName =
  | 'used'
  | 'known'
  | 'identity'
  | 'backed-up'
  | 'blocked'
  | 'disks'
  | `left-${string}`
  | 'shown'
  | 'probe'
  | `kept-${string}`
  | `renamed-${string}`
  | `copy-${string}`
  | `note-${string}`
  | `proof-${string}`
  | `restore-${string}`

/** No project has a dot in its name. */
const FOLDER = '.marks'
const MARK_BYTES_MAX = 1024 * 1024

/**
 * What a host knows about its own data, as small files below `projects.data_dir`. They outlast the record of a project, a restore,
 * the agent's own folder and `docker system prune`. All methods throw DockerError.
 */
export class DataMarks {
  /** By project, oldest first. They are only in memory, because writing a mark would lengthen the downtime. */
  readonly copyings = new Map<string, readonly Copying[]>()
  /** `ProjectMarks.backedUp` by project, as of its last start or backup. A running project is compared with it at each look. */
  readonly backedUp = new Map<string, ProjectMarks['backedUp']>()
  readonly #storage: Storage
  readonly #dataDir: () => string
  readonly #queues = new Map<string, SerialQueue>()

  constructor(storage: Storage, dataDir: () => string) {
    this.#storage = storage
    this.#dataDir = dataDir
  }

  /** Runs `work` while no other such work runs for this project. */
  async alone<T>(project: string, work: () => Promise<T>): Promise<T> {
    const queue = this.#queues.getOrInsertComputed(project, () => new SerialQueue())
    const done = queue.run(work)
    const { idle } = queue
    return done.finally(() => {
      if (queue.idle === idle) this.#queues.delete(project)
    })
  }

  /** Writes each mark again that `change` alters. `change` also gets the name of the mark. */
  async rewrite(
    project: string,
    change: <Stored>(mark: Stored, name: string) => Stored,
    signal: AbortSignal,
  ): Promise<void> {
    for (const [file, mark] of await this.#readFiles(project, signal)) {
      const name = posix.basename(file, '.json') as MarkName
      const changed = change(mark as unknown as Mark, name)
      if (!isDeepStrictEqual(changed, mark)) await this.write(project, name, changed, signal)
    }
  }

  async #readFiles(
    project: string,
    signal: AbortSignal,
  ): Promise<ReadonlyMap<string, Readonly<Record<string, unknown>>>> {
    const files = new Map<string, Readonly<Record<string, unknown>>>()
    const collect = async (tar: AsyncIterable<Buffer>) => {
      for await (const { name, type, size, content } of entriesOf(tar)) {
        if (type !== TYPES.file || size > MARK_BYTES_MAX) continue
        const mark = parseJson((await buffer(content)).toString())
        if (isObject(mark) && isObject(mark.places ?? mark.disks)) files.set(posix.basename(name), mark)
      }
    }
    await this.#storage.read({ path: this.#folderOf(project) }, TOP, signal, collect).catch((error) => {
      if (!isMissingPath(error)) throw error
    })
    return files
  }

  async read(project: string, signal: AbortSignal): Promise<ProjectMarks> {
    const files = await this.#readFiles(project, signal)
    const named = <T extends Mark>(start: string) =>
      [...files].flatMap(([name, mark]) => (name.startsWith(start) ? [mark as unknown as T] : []))
    return {
      used: named<UsedMark>('used.')[0] ?? null,
      known: named<KnownMark>('known.')[0] ?? null,
      identity: named<IdentityMark>('identity.')[0],
      backedUp: named<BackedUpMark>('backed-up.')[0]?.positions ?? [],
      blocked: named<BlockedMark>('blocked.')[0],
      disks: named<DisksMark>('disks.')[0]?.disks ?? {},
      left: named<LeftMark>('left-').sort((a, b) => compareText(a.at, b.at)),
      kept: named<KeptMark>('kept-').sort((a, b) => compareText(a.at, b.at)),
      renamed: named<RenamedMark>('renamed-').sort((a, b) => compareText(a.at, b.at)),
      shown: named<ShownMark>('shown.')[0] ?? null,
      copies: named<CopyMark>('copy-'),
      notes: named<NoteMark>('note-'),
      proofs: named<ProofMark>('proof-'),
      restores: RESTORE_STATES.flatMap((state) =>
        named<RestoreMark>('restore-').filter((mark) => mark.state === state),
      ),
    }
  }

  /** Replaces a mark, and begins to sync it. Await `syncDisks` before a step that relies on the mark. */
  async write(project: string, name: MarkName, mark: Mark, signal: AbortSignal): Promise<void> {
    const path = this.#folderOf(project)
    const tar = tarOf(fileOf(name), Buffer.from(`${JSON.stringify(mark)}\n`))
    await this.#storage.writeInto(path, tar, signal).catch(async (error) => {
      if (!isMissingPath(error)) throw error
      await this.#storage.create({ path }, {}, signal)
      await this.#storage.writeInto(path, tar, signal)
    })
    syncDisksSoon()
  }

  erase(project: string, name: MarkName, signal: AbortSignal): Promise<void> {
    return this.eraseAll(project, [name], signal)
  }

  /** Deletes marks in this order. They may be missing. */
  async eraseAll(project: string, names: readonly MarkName[], signal: AbortSignal): Promise<void> {
    await this.#storage.deleteFrom(this.#folderOf(project), names.map(fileOf), signal).catch((error) => {
      if (!isMissingPath(error)) throw error
    })
  }

  /** Takes places out of the marks of outdated data, once those data are gone or the user has chosen them. */
  async reuse(
    project: string,
    left: readonly LeftMark[],
    places: readonly DataPlace[],
    signal: AbortSignal,
  ): Promise<void> {
    for (const mark of left) {
      const all = Object.entries(mark.places)
      const rest = all.filter(([, old]) => !places.some((place) => holds(place, old) || holds(old, place)))
      if (rest.length === 0) await this.erase(project, `left-${mark.id}`, signal)
      else if (rest.length < all.length)
        await this.write(project, `left-${mark.id}`, { ...mark, places: Object.fromEntries(rest) }, signal)
    }
  }

  /** For messages. */
  pathOf(project: string, name: MarkName): string {
    return posix.join(this.#folderOf(project), fileOf(name))
  }

  #folderOf(project: string): string {
    if (!/^\w[\w-]*$/.test(project)) throw new Error('that is no name of a project')
    return posix.join(this.#dataDir(), FOLDER, project)
  }
}

function fileOf(name: MarkName): string {
  return `${name.replace(/[^\w-]/g, '')}.json`
}
