import {
  CommandHelpers,
  type CommandHelpersCollaborators,
  type CommandHelpersOptions,
  type CommandKind,
} from '../helpers/commands.ts'
import type { HelperErrorCode } from '../helpers/errors.ts'
import { HELPER_PATHS, mountOf } from '../helpers/mounts.ts'
import { type HelperProgram, ownProgram } from '../helpers/program.ts'
import type { RootCommand } from '../helpers/root-command.ts'
import { decodeError, ResticError } from './errors.ts'
import type { BackupHelperTasks } from './helper/tasks.ts'
import { BACKUPS_ARGUMENT } from './invocation.ts'

/** Only SYS_ADMIN can read and write the extended attributes `trusted.*`. */
export const CAPABILITIES = {
  read: ['SYS_ADMIN'],
  write: ['SYS_ADMIN', 'CHOWN', 'FOWNER', 'FSETID', 'MKNOD', 'SETFCAP'],
} as const

/** A helper that serves many callers gets a larger thread pool, so that a network share that hangs leaves threads for the others. */
export const SERVING_ENV = { UV_THREADPOOL_SIZE: '32' } as const

/** Runs restic and the tasks of `helper/tasks.ts` in one-off helpers. All methods throw ResticError or DockerError. */
export class BackupHelpers extends CommandHelpers {
  readonly #sources: string | undefined
  #program: HelperProgram | null = null

  constructor(kind: CommandKind, options: CommandHelpersOptions, collaborators: CommandHelpersCollaborators) {
    super({ errorOf: resticErrorOf, ...kind }, options, collaborators)
    this.#sources = options.sources
  }

  /** Returns the command for a task of `helper/tasks.ts`, which sees all files of the host. */
  commandFor<Task extends keyof BackupHelperTasks>(
    task: Task,
    ...args: Parameters<BackupHelperTasks[Task]>
  ): RootCommand {
    this.#program ??= ownProgram(
      this.#sources,
      'providers/restic',
      'providers/host-files',
      'providers/pools',
      'providers/helpers',
    )
    return {
      command: [...this.#program.command, BACKUPS_ARGUMENT, task, JSON.stringify(args)],
      program: this.#program,
      // The engine passes later mounts of the host on to this mount, because it contains the engine's own folder.
      mounts: [mountOf({ path: '/' }, HELPER_PATHS.host)],
      capabilities: CAPABILITIES.write,
    }
  }

  /** Runs the command for a task, and returns the task's result. */
  async resultOf<Result>(command: RootCommand, signal: AbortSignal): Promise<Result> {
    const lines: string[] = []
    await this.demand(command, signal, (line) => lines.push(line))
    return JSON.parse(lines.join(''))
  }
}

/** Returns the kind of the helpers that create and restore the backups of a node. */
export function resticKind(node: string): CommandKind {
  return {
    name: 'restic',
    owner: node,
    errorOf: (code, message) =>
      resticErrorOf(
        code,
        code === 'HELPER_UNSUPPORTED' ? `${node} cannot work with backups: ${message}` : message,
      ),
  }
}

function resticErrorOf(code: HelperErrorCode, message: string): ResticError {
  if (code === 'HELPER_UNSUPPORTED') return new ResticError('RESTIC_UNSUPPORTED', message)
  // A task that fails prints its error with `encodeError`.
  return code === 'HELPER_AWAY' ? new ResticError('RESTIC_AWAY', message) : decodeError(message)
}
