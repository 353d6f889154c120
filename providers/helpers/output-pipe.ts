import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, constants, openSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { Socket } from 'node:net'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { HELPER_PATHS, mountOf } from './mounts.ts'
import type { RootCommand } from './root-command.ts'

const NAME = 'output'
/** Output is passed on in blocks of this size, because each later stage pays for every piece. */
export const BLOCK_BYTES = 512 * 1024

/** A named pipe that carries the standard output of a command past the engine, which would copy it twice in small pieces. */
export class OutputPipe implements AsyncDisposable {
  readonly #folder: string
  readonly #closed = new AbortController()

  private constructor(folder: string) {
    this.#folder = folder
  }

  /** Creates a pipe in a new folder below `parent`. Returns null if the host cannot, and the engine must carry the output. */
  static async create(parent: string): Promise<OutputPipe | null> {
    const pipe = new OutputPipe(await mkdtemp(join(parent, 'output-')))
    try {
      await promisify(execFile)('mkfifo', ['-m', '600', join(pipe.#folder, NAME)])
      return pipe
    } catch {
      await pipe[Symbol.asyncDispose]()
      return null
    }
  }

  /** Returns the command with its standard output led into this pipe. */
  redirect(order: RootCommand): RootCommand {
    return {
      ...order,
      before: `${order.before ?? ''}\nexec >${HELPER_PATHS.socket}/${NAME}`,
      mounts: [...(order.mounts ?? []), mountOf({ path: this.#folder }, HELPER_PATHS.socket)],
    }
  }

  /**
   * Hands the output to a sink, at the pace of the sink. Returns the result of `run` once the sink has taken all output.
   * @param run runs the command, and resolves when it has ended
   * @throws what `run` or the sink throws
   */
  async copyDuring<T>(run: () => Promise<T>, sink: (bytes: Buffer) => unknown): Promise<T> {
    const path = join(this.#folder, NAME)
    const copied = copyBlocks(
      openSync(path, constants.O_RDONLY | constants.O_NONBLOCK),
      sink,
      this.#closed.signal,
    )
    copied.catch(() => {})
    // The agent is a writer too, so that the pipe ends even if the command never opens it.
    const writer = openSync(path, constants.O_WRONLY | constants.O_NONBLOCK)
    const [result] = await Promise.all([run().finally(() => closeSync(writer)), copied])
    return result
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closed.abort()
    await rm(this.#folder, { recursive: true, force: true })
  }
}

/** Reads a pipe straight into the blocks that the sink gets, and closes it at its end. */
async function copyBlocks(fd: number, sink: (bytes: Buffer) => unknown, signal: AbortSignal): Promise<void> {
  let block = Buffer.allocUnsafe(BLOCK_BYTES)
  let filled = 0
  const callback = (bytes: number): boolean => {
    filled += bytes
    if (filled < BLOCK_BYTES) return true
    Promise.try(sink, block).then(
      () => socket.resume(),
      (error) => socket.destroy(error),
    )
    block = Buffer.allocUnsafe(BLOCK_BYTES)
    filled = 0
    return false
  }
  const onread = { buffer: () => block.subarray(filled), callback }
  const socket: Socket = new Socket({ fd, writable: false, signal, onread })
  await once(socket, 'end')
  if (filled > 0) await sink(block.subarray(0, filled))
}
