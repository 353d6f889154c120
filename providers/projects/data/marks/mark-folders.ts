import { posix } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { entriesOf, TYPES } from '../../../../runtime/tar.ts'
import { abortable } from '../../../../runtime/wait.ts'
import type * as markTasks from '../../../host-files/helper/marks.ts'
import { FORMER_PREFIX, MARK_BYTES_MAX, parseMark } from '../../../host-files/mark-format.ts'
import { syncDisks } from '../storage/file-systems.ts'
import { isMissingPath, type Storage, TOP, unlessMissingPath } from '../storage/storage.ts'

/** A helper container that already runs needs far less time for a marker file than Docker's archive API. */
export interface MarkHelper {
  readonly isReady: boolean
  run<Task extends keyof MarkTasks>(
    task: Task,
    args: Parameters<MarkTasks[Task]>,
    signal: AbortSignal,
  ): Promise<Awaited<ReturnType<MarkTasks[Task]>>>
}

type MarkTasks = typeof markTasks
type Texts = Iterable<readonly [name: string, text: string]>

/** Reaches the files in the folders of marks: through the helper container if that is ready, or else through Docker. All methods throw DockerError. */
export class MarkFolders {
  readonly #storage: Storage
  readonly #helper: () => MarkHelper | null
  /** The disk syncs that are under way, by the path of the marker file whose write began them. */
  readonly #syncs = new Map<string, Promise<void>>()

  constructor(storage: Storage, helper: () => MarkHelper | null) {
    this.#storage = storage
    this.#helper = helper
  }

  /** Returns the texts by the names of their files; none if the folder is missing. */
  async read(folder: string, signal: AbortSignal): Promise<ReadonlyMap<string, string>> {
    const texts = await this.#either<Texts>(
      (helper) => helper.run('readMarkFiles', [folder], signal),
      () => this.#readArchive(folder, signal),
      signal,
    )
    return new Map(texts)
  }

  /** Replaces a file, and at least begins to sync it to the disk. A missing folder is created. */
  replace(folder: string, name: string, text: string, signal: AbortSignal): Promise<void> {
    return this.#either(
      (helper) => helper.run('replaceMarkFile', [folder, name, text], signal),
      () => this.#replaceByArchive(folder, name, text, signal),
      signal,
    )
  }

  /** Deletes files in the given order. Missing ones are ignored. */
  async delete(folder: string, names: readonly string[], signal: AbortSignal): Promise<void> {
    await this.#either<unknown>(
      (helper) => helper.run('deleteMarkFiles', [folder, names], signal),
      () => this.#storage.deleteFrom(folder, names, signal).catch(unlessMissingPath),
      signal,
    )
  }

  /** Docker also does what the helper has failed to do. */
  async #either<T>(
    byHelper: (helper: MarkHelper) => Promise<T>,
    byDocker: () => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    const helper = this.#helper()
    if (!helper?.isReady) return byDocker()
    return byHelper(helper).catch(() => {
      signal.throwIfAborted()
      return byDocker()
    })
  }

  async #readArchive(folder: string, signal: AbortSignal): Promise<Texts> {
    const files = new Map<string, string>()
    const collect = async (tar: AsyncIterable<Buffer>): Promise<void> => {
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

  async #replaceByArchive(folder: string, name: string, text: string, signal: AbortSignal): Promise<void> {
    const path = posix.join(folder, name)
    const file = {
      name,
      formerName: `${FORMER_PREFIX}${name}`,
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
}
