import { randomUUID } from 'node:crypto'
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { CommandHelpersCollaborators, CommandHelpersOptions } from '../../../helpers/commands.ts'
import { hostProgramsProblem } from '../../../helpers/host-programs.ts'
import { HELPER_PATHS, mountOf } from '../../../helpers/mounts.ts'
import type { EditRequest, EditResult, FolderQuestion, FolderState } from '../../../host-files/file-edits.ts'
import type { BackupHelperTasks } from '../../../restic/helper/tasks.ts'
import { BackupHelpers } from '../../../restic/helpers.ts'
import { ReadyHelper } from './ready-helper.ts'

type NameTask =
  | Extract<keyof BackupHelperTasks, `${string}Names` | `${string}Trash` | `${string}MarkFile${string}`>
  | 'discardSwap'
  | 'listStored'
  | 'findImmovablePaths'
  | 'findServedDatabases'

/** The tasks for which a move waits. The others may take long or must mount, so each of them always gets a container of its own. */
const QUICK_TASKS: ReadonlySet<NameTask> = new Set([
  ...(['identifyNames', 'planNames', 'changeNames', 'linkNames', 'unlinkNames'] as const),
  ...(['readMarkFiles', 'replaceMarkFile', 'deleteMarkFiles'] as const),
])

/** Lists, edits, renames, links and mounts files of the host as root, in helper containers. `host-files/helper` has the tasks. */
export class NameHelper {
  readonly #helpers: BackupHelpers
  readonly #engine: CommandHelpersCollaborators['engine']
  #ready: ReadyHelper | null = null

  constructor(options: CommandHelpersOptions, collaborators: CommandHelpersCollaborators) {
    this.#helpers = new BackupHelpers(
      { name: 'names', owner: `${options.node}/names` },
      options,
      collaborators,
    )
    this.#engine = collaborators.engine
  }

  /** Tells whether the root helper container can run on this host, which it cannot with Podman or for an agent in a container. @throws DockerError */
  async isAvailable(signal: AbortSignal): Promise<boolean> {
    return (await hostProgramsProblem(this.#engine, signal)) === null
  }

  /** Whether a container waits for tasks, which then take only milliseconds. */
  get isReady(): boolean {
    return this.#ready?.isReady ?? false
  }

  /** Starts or removes the container that waits for tasks. If it ends by itself, each task gets its own container again. */
  keepReady(isWanted: boolean): void {
    if (!isWanted) this.#ready?.close()
    this.#ready = isWanted ? (this.#ready ?? new ReadyHelper(this.#helpers)) : null
  }

  /** Runs a file task as root in a helper container, and returns its result. @throws ResticError, DockerError */
  run<Task extends NameTask>(
    task: Task,
    args: Parameters<BackupHelperTasks[Task]>,
    signal: AbortSignal,
  ): Promise<Awaited<ReturnType<BackupHelperTasks[Task]>>> {
    if (this.#ready?.isReady && QUICK_TASKS.has(task))
      return this.#ready.run(task, args, signal) as Promise<Awaited<ReturnType<BackupHelperTasks[Task]>>>
    const command = this.#helpers.commandFor(task, ...args)
    // Tasks that mount need shared propagation, so that the container's mounts appear on the host. Others omit it, to work on hosts without it.
    const shared = {
      ...mountOf({ path: '/' }, HELPER_PATHS.host),
      BindOptions: { Propagation: 'rshared' as const },
    }
    const isMounting = task === 'showNames' || task === 'hideNames'
    return this.#helpers.resultOf(isMounting ? { ...command, mounts: [shared], isMounting } : command, signal)
  }

  /** Returns the states of the requested files in each folder; null for a missing folder. @throws ResticError, DockerError */
  compare(questions: readonly FolderQuestion[], signal: AbortSignal): Promise<(FolderState | null)[]> {
    return this.#runWith('compareFiles', questions, signal)
  }

  /** Writes and deletes files in a project's data folders, as root. @throws ResticError, DockerError */
  edit(request: EditRequest, signal: AbortSignal): Promise<EditResult> {
    return this.#runWith('editFiles', request, signal)
  }

  stop(): Promise<void> {
    return this.#helpers.stop()
  }

  /** Runs a task in the helper container with its input in a private file, because the input may be secret, and too long for an argument. */
  async #runWith<Result>(
    task: 'compareFiles' | 'editFiles',
    input: object,
    signal: AbortSignal,
  ): Promise<Result> {
    await this.#helpers.prepare()
    const file = join(this.#helpers.socketsFolder, randomUUID())
    try {
      await writeFile(file, JSON.stringify(input), { mode: 0o600 })
      return await this.#helpers.resultOf<Result>(this.#helpers.commandFor(task, file), signal)
    } finally {
      await rm(file, { force: true })
    }
  }
}
