import { systemClock } from '../../../../runtime/clock.ts'
import { messageOf } from '../../../../runtime/errors.ts'
import { abortable, within } from '../../../../runtime/wait.ts'
import { exchange, resultOf } from '../../../helpers/exchange.ts'
import { SocketHelper } from '../../../helpers/socket-helper.ts'
import { decodeError, ResticError } from '../../../restic/errors.ts'
import type { TaskOutcome } from '../../../restic/helper/tasks.ts'
import { type BackupHelpers, SERVING_ENV } from '../../../restic/helpers.ts'

/** How long a task may go on after its caller has given up. Ending the container sooner would fail the tasks of other projects too. */
const GRACE_MS = 3000
const NEVER = new AbortController().signal

/** A helper container that waits for tasks, so that none of them has to wait for the start of a container. */
export class ReadyHelper {
  readonly #container: SocketHelper
  readonly #running = new Set<Promise<unknown>>()
  #listens = false

  /** Starts the container. If that fails, the helper never becomes ready. */
  constructor(helpers: BackupHelpers) {
    this.#container = new SocketHelper(helpers, async () => ({
      ...helpers.commandFor('serveTasks'),
      env: SERVING_ENV,
    }))
    this.#container.connect().then(
      (socket) => {
        socket?.destroy()
        this.#listens = true
      },
      () => {},
    )
  }

  get isReady(): boolean {
    return this.#listens && !this.#container.isStopped
  }

  /** Runs a task of `restic/helper/tasks.ts`. Even after an abort, it settles only when the task has ended. @throws ResticError */
  async run(task: string, args: readonly unknown[], signal: AbortSignal): Promise<unknown> {
    signal.throwIfAborted()
    const call = this.#call(task, args)
    this.#running.add(call)
    const outcome = await abortable(call, signal)
      .catch(async (cause) => {
        const hasEnded = call.then(
          () => true,
          () => false,
        )
        if (!(await within(systemClock, GRACE_MS, hasEnded, () => false))) {
          this.#container.stop()
          await this.#container.ended
        }
        signal.throwIfAborted()
        throw new ResticError('RESTIC_AWAY', messageOf(cause))
      })
      .finally(() => this.#running.delete(call))
    if ('failure' in outcome) throw decodeError(outcome.failure)
    return outcome.result
  }

  /** Removes the container once the tasks that are under way have ended. */
  close(): void {
    void Promise.allSettled(this.#running).then(() => this.#container.stop())
  }

  async #call(method: string, args: readonly unknown[]): Promise<TaskOutcome> {
    const socket = await this.#container.connect()
    if (socket === null) throw new Error('the helper container has ended')
    return (await resultOf(exchange(socket, { method, args }, NEVER))) as TaskOutcome
  }
}
