import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { Logger } from 'pino'
import { byLine } from '../../runtime/by-line.ts'
import { abortable } from '../../runtime/wait.ts'
import type { DockerEngine } from '../docker/engine/docker-engine.ts'
import { attachTo } from '../docker/engine/process.ts'
import { copyOutput } from '../docker/engine/process-output.ts'
import { unlessStatus } from '../docker/engine/refusals.ts'
import { HelperContainers } from './containers.ts'
import { HelperError, type HelperErrorCode } from './errors.ts'
import { hostProgramsProblem } from './host-programs.ts'
import { OneOffHelpers, oneOffName } from './one-off.ts'
import { OutputPipe } from './output-pipe.ts'
import { COMMAND_LABEL, commandSpec, inputOf, type RootCommand, USAGE_LINE } from './root-command.ts'

/** What tells the commands of one user of this class from those of the others. */
export interface CommandKind {
  /** The containers are called `constellation-NAME-RANDOM`. */
  readonly name: string
  /** The value of `COMMAND_LABEL`. It must differ between nodes and kinds, because each removes its own leftovers. */
  readonly owner: string
  /** Creates the error for a failure, instead of a HelperError. */
  readonly errorOf?: (code: HelperErrorCode, message: string) => Error
}

export interface CommandHelpersOptions {
  readonly node: string
  /** A folder in memory that the agent may write, and that the engine sees under the same path. */
  readonly runtimeDir: string
  /** The root of the repository, for a process that was not started with `agent/main.ts`. */
  readonly sources?: string
}

export interface CommandHelpersCollaborators {
  readonly engine: Pick<DockerEngine, 'use' | 'connect'>
  readonly log: Logger
}

interface Listeners {
  readonly onOutput: (bytes: Buffer) => unknown
  /** Hears each line of standard error. */
  readonly onComplaint: (line: string) => void
}

/** How long a container has to stop by itself, before the engine kills it. */
const GRACE_MS = 3000

/** Runs commands as root in one-off helpers, which end with the agent. All methods throw the errors of the kind, or DockerError. */
export class CommandHelpers {
  readonly socketsFolder: string
  readonly #kind: CommandKind
  readonly #node: string
  readonly #engine: CommandHelpersCollaborators['engine']
  readonly #containers: HelperContainers
  readonly #oneOffs: OneOffHelpers
  readonly #running = new Set<Promise<unknown>>()
  readonly #stopping = new AbortController()
  #prepared: Promise<void> | null = null

  constructor(
    kind: CommandKind,
    options: CommandHelpersOptions,
    { engine, log }: CommandHelpersCollaborators,
  ) {
    this.socketsFolder = join(options.runtimeDir, 'sockets')
    this.#kind = kind
    this.#node = options.node
    this.#engine = engine
    this.#containers = new HelperContainers(engine)
    const onLeftover = (container: string, err: unknown): void =>
      log.warn({ err, container }, 'a helper container was not removed')
    this.#oneOffs = new OneOffHelpers(
      { label: COMMAND_LABEL, owner: kind.owner, mayWrite: true, onLeftover },
      this.#containers,
    )
  }

  /** Checks the engine, creates the folder for sockets, and removes what a killed agent has left. */
  async prepare(): Promise<void> {
    this.#prepared ??= this.#prepare().catch((error) => {
      this.#prepared = null
      throw error
    })
    await this.#prepared
    await this.#oneOffs.sweep(this.#stopping.signal)
  }

  /** Runs a command, and returns its exit code. Even after an abort, it settles only when the command has ended. */
  async run(order: RootCommand, listeners: Listeners, signal: AbortSignal): Promise<number> {
    const ended = AbortSignal.any([signal, this.#stopping.signal])
    await abortable(this.prepare(), ended)
    const run = this.#run(order, listeners, ended)
    this.#running.add(run)
    return run.finally(() => {
      this.#running.delete(run)
      ended.throwIfAborted()
    })
  }

  /** Runs a command that must succeed. If it fails, its last line on standard error becomes the message. */
  async demand(
    order: RootCommand,
    signal: AbortSignal,
    onLine: (line: string) => void = () => {},
  ): Promise<void> {
    let complaint = ''
    const onComplaint = (line: string): void => {
      if (!USAGE_LINE.test(line)) complaint = line
    }
    const code = await this.run(order, { onOutput: byLine(onLine), onComplaint }, signal)
    if (code !== 0)
      throw this.#error(
        'HELPER_FAILED',
        complaint || `the helper container for ${this.#kind.name} has ended with code ${code}`,
      )
  }

  /** Ends all commands, and waits until their containers are gone. */
  async stop(): Promise<void> {
    this.#stopping.abort(this.#error('HELPER_AWAY', `the agent of ${this.#node} is shutting down`))
    await Promise.allSettled(this.#running)
  }

  async #prepare(): Promise<void> {
    const problem = await hostProgramsProblem(this.#engine, this.#stopping.signal)
    if (problem !== null) throw this.#error('HELPER_UNSUPPORTED', problem)
    await this.#oneOffs.sweep(this.#stopping.signal)
    await rm(this.socketsFolder, { recursive: true, force: true })
    await mkdir(this.socketsFolder, { recursive: true, mode: 0o700 })
  }

  async #run(order: RootCommand, listeners: Listeners, signal: AbortSignal): Promise<number> {
    for (const { Type, Source } of order.mounts ?? [])
      if (Type === 'volume') await this.#demandVolume(Source, signal)
    await using pipe = order.hasBulkOutput ? await OutputPipe.create(this.socketsFolder) : null
    const spec = commandSpec(pipe?.redirect(order) ?? order)
    return await this.#oneOffs.use(oneOffName(this.#kind.name), spec, signal, (name) => {
      const attend = (): Promise<number> => this.#attend(name, order, listeners, signal)
      const take = (bytes: Buffer): Promise<unknown> =>
        abortable(Promise.try(listeners.onOutput, bytes), signal)
      return pipe?.copyDuring(attend, take) ?? attend()
    })
  }

  async #attend(
    name: string,
    order: RootCommand,
    listeners: Listeners,
    signal: AbortSignal,
  ): Promise<number> {
    const detached = new AbortController()
    const process = await attachTo(this.#engine, name, detached.signal)
    const socket = process.socket.on('error', () => {})
    const interrupt = (): void => {
      socket.write('\n')
      setTimeout(() => detached.abort(), GRACE_MS).unref()
    }
    const onError = byLine(listeners.onComplaint)
    try {
      socket.write(inputOf(order))
      signal.addEventListener('abort', interrupt)
      signal.throwIfAborted()
      await this.#containers.start(name, detached.signal)
      const copied = copyOutput(process, false, async (stream, bytes) => {
        if (!signal.aborted) await (stream === 'stdout' ? listeners.onOutput : onError)(bytes)
      })
      await abortable(copied, detached.signal)
      return await process.exitCode()
    } finally {
      signal.removeEventListener('abort', interrupt)
      socket.destroy()
      detached.abort()
    }
  }

  /** Refuses a missing volume. The engine would create it, and an empty backup or copy would look like a success. */
  async #demandVolume(name: string, signal: AbortSignal): Promise<void> {
    const volume = await this.#containers.call(signal, (client, abortSignal) =>
      client.getVolume(encodeURIComponent(name)).inspect({ abortSignal }).catch(unlessStatus(404)),
    )
    if (volume === null)
      throw this.#error('HELPER_FAILED', `the volume "${name}" does not exist on ${this.#node}`)
  }

  #error(code: HelperErrorCode, message: string): Error {
    return this.#kind.errorOf?.(code, message) ?? new HelperError(code, message)
  }
}
