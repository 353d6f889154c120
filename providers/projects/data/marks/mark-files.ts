import { posix } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { SerialQueue } from '../../../../runtime/serial-queue.ts'
import { compareText } from '../../../../runtime/text.ts'
import { FORMER_PREFIX, MARKS_FOLDER, recoverMark, type StoredMark } from '../../../host-files/mark-format.ts'
import type { DataPlace } from '../../model/project.ts'
import { intersects } from '../places.ts'
import type { Storage } from '../storage/storage.ts'
import { MarkFolders, type MarkHelper } from './mark-folders.ts'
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

/**
 * Reads and writes the marker files below `projects.data_dir`, in which a host notes what it knows about its project data. They
 * outlast the project's record, a restore, the agent's own folder and `docker system prune`. All methods throw DockerError.
 */
export class DataMarks {
  /** The moves that are copying data from this host, by project, oldest first. Only in memory: writing a file would lengthen the downtime. */
  readonly copyings = new Map<string, readonly Copying[]>()
  /** The sequence numbers of each project's backups, cached at its last start or backup, so that checking a running project reads no disk. */
  readonly backedUp = new Map<string, ProjectMarks['backedUp']>()
  readonly #folders: MarkFolders
  readonly #dataDir: () => string
  readonly #queues = new Map<string, SerialQueue>()

  /** @param helper returns null as long as this host has not needed its helper */
  constructor(storage: Storage, dataDir: () => string, helper: () => MarkHelper | null = () => null) {
    this.#folders = new MarkFolders(storage, helper)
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

  async #readFiles(project: string, signal: AbortSignal): Promise<ReadonlyMap<string, StoredMark>> {
    const files = await this.#folders.read(this.#folderOf(project), signal)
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
    await this.#folders.replace(this.#folderOf(project), fileOf(name), `${JSON.stringify(mark)}\n`, signal)
  }

  erase(project: string, name: MarkName, signal: AbortSignal): Promise<void> {
    return this.eraseAll(project, [name], signal)
  }

  /** Deletes a project's marker files in the given order. Missing ones are ignored. */
  async eraseAll(project: string, names: readonly MarkName[], signal: AbortSignal): Promise<void> {
    // A marker file's fallback copy is deleted first: deleting empties the marker file for a moment, which would bring the old content back.
    const files = names.map(fileOf).flatMap((file) => [`${FORMER_PREFIX}${file}`, file])
    await this.#folders.delete(this.#folderOf(project), files, signal)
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
