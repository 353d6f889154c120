import { mkdtemp, rm } from 'node:fs/promises'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { abortable } from '../../runtime/wait.ts'
import type { CommandHelpers } from './commands.ts'
import { connectHelper } from './exchange.ts'
import { HELPER_PATHS, mountOf } from './mounts.ts'
import type { RootCommand } from './root-command.ts'

type CommandOf = (signal: AbortSignal) => Promise<RootCommand>

/** A one-off helper that serves a socket until it is stopped. Its command must print a line as soon as it listens. */
export class SocketHelper {
  /** Resolves when the container is gone. Never rejects. */
  readonly ended: Promise<void>
  /** Resolves with the folder of the socket when the helper listens, or with null if the helper ends without an error before that. */
  readonly #listening = Promise.withResolvers<string | null>()
  readonly #stopping = new AbortController()

  /** Starts the helper. The mount for the socket is added to the command that `commandOf` returns. */
  constructor(helpers: CommandHelpers, commandOf: CommandOf) {
    const { promise, resolve, reject } = this.#listening
    // A failure is reported by `connect`.
    promise.catch(() => {})
    this.ended = this.#run(helpers, commandOf, this.#stopping.signal)
      .finally(() => this.stop())
      .then(() => resolve(null), reject)
  }

  /** Whether the helper has ended or was told to, so that further connections need a new one. */
  get isStopped(): boolean {
    return this.#stopping.signal.aborted
  }

  /** Waits until the helper listens, and connects to it. Returns null if it has ended. @throws the error that kept it from starting */
  async connect(signal = new AbortController().signal): Promise<Socket | null> {
    const folder = await abortable(this.#listening.promise, signal)
    const socket = folder === null ? null : await connectHelper(folder)
    if (socket === null) this.stop()
    return socket
  }

  stop(): void {
    this.#stopping.abort()
  }

  async #run(helpers: CommandHelpers, commandOf: CommandOf, signal: AbortSignal): Promise<void> {
    await helpers.prepare()
    const command = await commandOf(signal)
    const path = await mkdtemp(join(helpers.socketsFolder, 'helper-'))
    const mounts = [...(command.mounts ?? []), mountOf({ path }, HELPER_PATHS.socket)]
    await helpers
      .demand({ ...command, mounts }, signal, () => this.#listening.resolve(path))
      .finally(() => rm(path, { recursive: true, force: true }))
  }
}
