import { posix } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { isDeepStrictEqual } from 'node:util'
import { SerialQueue } from '../../../../runtime/serial-queue.ts'
import { entriesOf, TYPES } from '../../../../runtime/tar.ts'
import { compareText } from '../../../../runtime/text.ts'
import { abortable } from '../../../../runtime/wait.ts'
import type * as markTasks from '../../../host-files/helper/marks.ts'
import type { StoredMark } from '../../../host-files/mark-format.ts'
import {
  FORMER_PREFIX,
  MARK_BYTES_MAX,
  MARKS_FOLDER,
  parseMark,
  recoverMark,
} from '../../../host-files/mark-format.ts'
import type { DataPlace } from '../../model/project.ts'
import { intersects } from '../places.ts'
import { syncDisks } from '../storage/file-systems.ts'
import { isMissingPath, type Storage, TOP, unlessMissingPath } from '../storage/storage.ts'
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

/** What a helper container that already runs can do with marker files, in far less time than Docker's archive API takes. */
interface MarkHelper {
  readonly isReady: boolean
  run<Task extends keyof typeof markTasks>(
    task: Task,
    args: Parameters<(typeof markTasks)[Task]>,
    signal: AbortSignal,
  ): Promise<unknown>
}

/**
 * Reads and writes the marker files below `projects.data_dir`, in which a host notes what it knows about its project data. They
 * outlast the project's record, a restore, the agent's own folder and `docker system prune`. All methods throw DockerError.
 */
export class DataMarks {
  /** The moves that are copying data from this host, by project, oldest first. Only in memory: writing a file would lengthen the downtime. */
  readonly copyings = new Map<string, readonly Copying[]>()
  /** The sequence numbers of each project's backups, cached at its last start or backup, so that checking a running project reads no disk. */
  readonly backedUp = new Map<string, ProjectMarks['backedUp']>()
  readonly #storage: Storage
  readonly #dataDir: () => string
  readonly #helper: () => MarkHelper | null
  readonly #queues = new Map<string, SerialQueue>()
  /** The disk syncs that are under way, by the path of the marker file whose write began them. */
  readonly #syncs = new Map<string, Promise<void>>()

  /** @param helper returns null as long as this host has not needed its helper */
  constructor(storage: Storage, dataDir: () => string, helper: () => MarkHelper | null = () => null) {
    this.#helper = helper
    this.#storage = storage
    this.#dataDir = dataDir
  }

  /** Runs `work` under the lock for a project's marker files, so that such calls for one project run one at a time. */
  async alone<T>(project: string, work: () => Promise<T>): Promise<T> {
    const queue = this.#queues.getOrInsertComputed(project, () => new SerialQueue())
    const done = queue.run(work)
    const { idle } = queue
    return done.finally(() => {
      if (queue.idle === idle) this.#queues.delete(project)
    })
  }

  /** Passes each marker file of a project, with its name, through `change`, and writes back those that have changed. */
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

  /** Runs a task in the helper container. Returns undefined if none is ready or the task has failed, and Docker must then do the work. */
  async #tryHelper(...[task, args, signal]: Parameters<MarkHelper['run']>): Promise<unknown> {
    const helper = this.#helper()
    return helper?.isReady
      ? await helper.run(task, args, signal).catch(() => signal.throwIfAborted())
      : undefined
  }

  async #readTexts(folder: string, signal: AbortSignal): Promise<ReadonlyMap<string, string>> {
    const known = await this.#tryHelper('readMarkFiles', [folder], signal)
    if (known !== undefined) return new Map(known as [string, string][])
    const files = new Map<string, string>()
    const collect = async (tar: AsyncIterable<Buffer>) => {
      for await (const { name, type, size, linkTo, content } of entriesOf(tar)) {
        if (type === TYPES.file && size <= MARK_BYTES_MAX)
          files.set(posix.basename(name), (await buffer(content)).toString())
        // During a write, a marker file and its fallback copy are hard links to one file. The tar archive has the content only under the first name.
        if (type === TYPES.hardLink) files.set(posix.basename(name), files.get(posix.basename(linkTo)) ?? '')
      }
    }
    await this.#storage.read({ path: folder }, TOP, signal, collect).catch(unlessMissingPath)
    return files
  }

  async #readFiles(project: string, signal: AbortSignal): Promise<ReadonlyMap<string, StoredMark>> {
    const files = await this.#readTexts(this.#folderOf(project), signal)
    const marks = new Map<string, StoredMark>()
    for (const [name, own] of files) {
      const mark = recoverMark(own, files.get(`${FORMER_PREFIX}${name}`))
      if (mark && !name.startsWith(FORMER_PREFIX)) marks.set(name, mark)
    }
    return marks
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

  /**
   * Replaces a marker file, and begins to sync it to the disk. After a power cut the file has its new
   * content or its previous one, so await `syncDisks` before a step that relies on the new content.
   */
  async write(project: string, name: MarkName, mark: Mark, signal: AbortSignal): Promise<void> {
    const [folder, path] = [this.#folderOf(project), this.pathOf(project, name)]
    const text = `${JSON.stringify(mark)}\n`
    if ((await this.#tryHelper('replaceMarkFile', [folder, fileOf(name), text], signal)) !== undefined) return
    const file = {
      name: fileOf(name),
      formerName: `${FORMER_PREFIX}${fileOf(name)}`,
      content: Buffer.from(text),
      isWhole: (content: Buffer) => parseMark(content.toString()) !== null,
    }
    // The marker file's current content becomes the fallback if this write is torn, so it must have reached the disk first.
    await abortable(this.#syncs.get(path) ?? Promise.resolve(), signal)
    await this.#storage.replaceFile(folder, file, signal).catch(async (error) => {
      if (!isMissingPath(error)) throw error
      await this.#storage.create({ path: folder }, {}, signal)
      await this.#storage.replaceFile(folder, file, signal)
    })
    const forget = (): void => void (this.#syncs.get(path) === sync && this.#syncs.delete(path))
    const sync: Promise<void> = syncDisks(new AbortController().signal).then(forget, forget)
    this.#syncs.set(path, sync)
  }

  erase(project: string, name: MarkName, signal: AbortSignal): Promise<void> {
    return this.eraseAll(project, [name], signal)
  }

  /** Deletes a project's marker files in the given order. Missing ones are ignored. */
  async eraseAll(project: string, names: readonly MarkName[], signal: AbortSignal): Promise<void> {
    // A marker file's fallback copy is deleted first: deleting empties the marker file for a moment, which would bring the old content back.
    const files = names.map(fileOf).flatMap((file) => [`${FORMER_PREFIX}${file}`, file])
    const folder = this.#folderOf(project)
    if ((await this.#tryHelper('deleteMarkFiles', [folder, files], signal)) === undefined)
      await this.#storage.deleteFrom(folder, files, signal).catch(unlessMissingPath)
  }

  /** Removes volumes and folders from the marker files that list stale data, once those data are gone or the user has chosen to use them. */
  async reuse(
    project: string,
    left: readonly LeftMark[],
    places: readonly DataPlace[],
    signal: AbortSignal,
  ): Promise<void> {
    for (const mark of left) {
      const all = Object.entries(mark.places)
      const rest = all.filter(([, old]) => !places.some((place) => intersects(place, old)))
      if (rest.length === 0) await this.erase(project, `left-${mark.id}`, signal)
      else if (rest.length < all.length)
        await this.write(project, `left-${mark.id}`, { ...mark, places: Object.fromEntries(rest) }, signal)
    }
  }

  /** Returns the path of a project's marker file on the host, for messages. */
  pathOf(project: string, name: MarkName): string {
    return posix.join(this.#folderOf(project), fileOf(name))
  }

  #folderOf(project: string): string {
    if (!/^\w[\w-]*$/.test(project)) throw new Error('that is no name of a project')
    return posix.join(this.#dataDir(), MARKS_FOLDER, project)
  }
}

function fileOf(name: MarkName): string {
  return `${name.replace(/[^\w-]/g, '')}.json`
}
