import type { CommandHelpersCollaborators, CommandHelpersOptions } from '../../../helpers/commands.ts'
import { hostProgramsProblem } from '../../../helpers/host-programs.ts'
import { HELPER_PATHS, mountOf } from '../../../helpers/mounts.ts'
import { BackupHelpers } from '../../../restic/helpers.ts'
import type { BackupHelperTasks } from '../../../restic/main.ts'

type NameTask = Extract<keyof BackupHelperTasks, `${string}Names`> | 'discardSwap' | 'listStored'

/** Lists, renames, links and mounts files of the host as root, each time in a one-off container. `restic/helper/names.ts` has the tasks. */
export class NameHelper {
  readonly #helpers: BackupHelpers
  readonly #engine: CommandHelpersCollaborators['engine']

  constructor(options: CommandHelpersOptions, collaborators: CommandHelpersCollaborators) {
    this.#helpers = new BackupHelpers(
      { name: 'names', owner: `${options.node}/names` },
      options,
      collaborators,
    )
    this.#engine = collaborators.engine
  }

  /** Returns false with Podman, and for an agent in a container. @throws DockerError */
  async isAvailable(signal: AbortSignal): Promise<boolean> {
    return (await hostProgramsProblem(this.#engine, signal)) === null
  }

  /** Runs a task, and returns its result. @throws ResticError, DockerError */
  run<Task extends NameTask>(
    task: Task,
    args: Parameters<BackupHelperTasks[Task]>,
    signal: AbortSignal,
  ): Promise<Awaited<ReturnType<BackupHelperTasks[Task]>>> {
    const command = this.#helpers.commandFor(task, ...args)
    // The propagation takes the helper's mounts to the host. The other tasks also work where the host shares no mounts.
    const shared = {
      ...mountOf({ path: '/' }, HELPER_PATHS.host),
      BindOptions: { Propagation: 'rshared' as const },
    }
    const isMounting = task === 'showNames' || task === 'hideNames'
    return this.#helpers.resultOf(isMounting ? { ...command, mounts: [shared], isMounting } : command, signal)
  }

  stop(): Promise<void> {
    return this.#helpers.stop()
  }
}
