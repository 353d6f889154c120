import { randomBytes } from 'node:crypto'
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type Docker from 'dockerode'
import type { Logger } from 'pino'
import { byLine } from '../../runtime/by-line.ts'
import { abortable, pause } from '../../runtime/wait.ts'
import type { DockerEngine } from '../docker/engine/docker-engine.ts'
import { attachTo } from '../docker/engine/process.ts'
import { copyOutput } from '../docker/engine/process-output.ts'
import { unlessStatus } from '../docker/engine/refusals.ts'
import { createFromEmptyImage } from '../guard/containers.ts'
import {
  CAPABILITIES,
  commandDefinition,
  inputOf,
  RESTIC_LABEL,
  type RootCommand,
  USAGE_LINE,
} from '../helpers/command.ts'
import { hostProgramsProblem } from '../helpers/host-programs.ts'
import { HELPER_PATHS, mountOf } from '../helpers/mounts.ts'
import { type HelperProgram, ownProgram } from '../helpers/program.ts'
import { decodeError, ResticError } from './errors.ts'
import { BACKUPS_ARGUMENT } from './invocation.ts'
import type { BackupHelperTasks } from './main.ts'

export interface RootContainersOptions {
  readonly node: string
  /** Folders that the agent may write, and that the engine sees under the same paths. `runtimeDir` is in memory. */
  readonly stateDir: string
  readonly runtimeDir: string
  /** The root of the repository, for a process that was not started with `agent/main.ts`. */
  readonly sources?: string
  /** What the containers are for, if not for backups. Those of another purpose are left alone. */
  readonly purpose?: 'moves' | 'names'
}

export interface RootContainersCollaborators {
  readonly engine: Pick<DockerEngine, 'use' | 'connect'>
  readonly log: Logger
}

interface Listeners {
  readonly onOutput: (bytes: Buffer) => unknown
  /** Hears each line of standard error. */
  readonly onComplaint: (line: string) => void
}

const CHANGE_MS = 30_000
/** How long a container has to stop by itself, before the engine kills it. */
const GRACE_MS = 3000
const NEVER = new AbortController().signal

/** Runs commands as root in one-off containers, which end with the agent. All methods throw ResticError or DockerError. */
export class RootContainers {
  readonly cacheFolder: string
  readonly socketsFolder: string
  readonly #options: RootContainersOptions
  readonly #with: RootContainersCollaborators
  readonly #running = new Map<string, Promise<unknown>>()
  readonly #stopping = new AbortController()
  #prepared: Promise<void> | null = null
  #program: HelperProgram | null = null

  constructor(options: RootContainersOptions, collaborators: RootContainersCollaborators) {
    this.#options = options
    this.#with = collaborators
    this.cacheFolder = join(options.stateDir, 'cache')
    this.socketsFolder = join(options.runtimeDir, 'sockets')
  }

  /** Checks the engine, creates the folders, and removes what a killed agent has left. */
  prepare(): Promise<void> {
    this.#prepared ??= this.#prepare(this.#stopping.signal).catch((error) => {
      this.#prepared = null
      throw error
    })
    return this.#prepared
  }

  /** Returns the exit code. Even after an abort, it settles only when the command has ended. */
  async run(order: RootCommand, listeners: Listeners, signal: AbortSignal): Promise<number> {
    const ended = AbortSignal.any([signal, this.#stopping.signal])
    await abortable(this.prepare(), ended)
    const name = `constellation-${this.#options.purpose ?? 'restic'}-${randomBytes(6).toString('hex')}`
    const run = this.#run(name, order, listeners, ended)
    this.#running.set(name, run)
    return run.finally(() => {
      this.#running.delete(name)
      ended.throwIfAborted()
    })
  }

  /** Runs a command that must succeed. */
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
      throw decodeError(
        complaint ||
          `the helper container for ${this.#options.purpose ?? 'backups'} has ended with code ${code}`,
      )
  }

  /** Returns the command for a task of `main.ts`, which sees all files of the host. */
  helper<Task extends keyof BackupHelperTasks>(
    task: Task,
    ...args: Parameters<BackupHelperTasks[Task]>
  ): RootCommand {
    this.#program ??= ownProgram(
      this.#options.sources,
      'providers/restic',
      'providers/pools',
      'providers/helpers',
    )
    return {
      command: [...this.#program.command, BACKUPS_ARGUMENT, task, JSON.stringify(args)],
      program: this.#program,
      // The engine passes later mounts of the host on to this one, because it contains the engine's own folder.
      mounts: [mountOf({ path: '/' }, HELPER_PATHS.host)],
      capabilities: CAPABILITIES.write,
    }
  }

  async stop(): Promise<void> {
    this.#stopping.abort(
      new ResticError('RESTIC_AWAY', `the agent of ${this.#options.node} is shutting down`),
    )
    await Promise.allSettled(this.#running.values())
  }

  /** The value of `RESTIC_LABEL`. */
  get #owner(): string {
    const { node, purpose } = this.#options
    return purpose ? `${node}/${purpose}` : node
  }

  async #prepare(signal: AbortSignal): Promise<void> {
    const { node, purpose } = this.#options
    const problem = await hostProgramsProblem(this.#with.engine, signal)
    if (problem !== null)
      throw new ResticError(
        'RESTIC_UNSUPPORTED',
        purpose ? problem : `${node} cannot work with backups: ${problem}`,
      )
    const found = await this.#use(signal, (client, abortSignal) =>
      client.listContainers({
        all: true,
        filters: { label: [`${RESTIC_LABEL}=${this.#owner}`] },
        abortSignal,
      }),
    )
    for (const { Id, Names } of found)
      if (!Names.some((name) => this.#running.has(name.slice(1)))) await this.#remove(Id)
    if (this.#running.size === 0) await rm(this.socketsFolder, { recursive: true, force: true })
    for (const folder of [this.cacheFolder, this.socketsFolder])
      await mkdir(folder, { recursive: true, mode: 0o700 })
  }

  async #run(name: string, order: RootCommand, listeners: Listeners, signal: AbortSignal): Promise<number> {
    for (const { Type, Source } of order.mounts ?? [])
      if (Type === 'volume') await this.#demandVolume(Source, signal)
    try {
      // A creation that was cut off could finish after the removal.
      await this.#use(NEVER, (client, abortSignal) =>
        createFromEmptyImage(client, commandDefinition(this.#owner, name, order), abortSignal),
      )
      signal.throwIfAborted()
      return await this.#attend(name, order, listeners, signal)
    } finally {
      await this.#remove(name).catch((err) => {
        this.#with.log.warn({ err, container: name }, 'a container of a backup was not removed')
        this.#prepared = null
      })
    }
  }

  async #attend(
    name: string,
    order: RootCommand,
    listeners: Listeners,
    signal: AbortSignal,
  ): Promise<number> {
    const detached = new AbortController()
    const process = await attachTo(this.#with.engine, name, detached.signal)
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
      await this.#use(detached.signal, (client, abortSignal) =>
        client.getContainer(name).start({ abortSignal }),
      )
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

  /** The engine would create a missing volume, and an empty backup would look like a success. */
  async #demandVolume(name: string, signal: AbortSignal): Promise<void> {
    const volume = await this.#use(signal, (client, abortSignal) =>
      client.getVolume(encodeURIComponent(name)).inspect({ abortSignal }).catch(unlessStatus(404)),
    )
    if (volume === null)
      throw new ResticError('RESTIC_FAILED', `the volume "${name}" does not exist on ${this.#options.node}`)
  }

  /** Also waits for a removal that the engine has begun, so that the volumes are free afterwards. */
  #remove(name: string): Promise<void> {
    return this.#use(NEVER, async (client, abortSignal) => {
      const container = client.getContainer(name)
      const options = { force: true, abortSignal }
      await container.remove(options).catch(unlessStatus(404, 409))
      while ((await container.inspect({ abortSignal }).catch(unlessStatus(404))) !== null)
        await pause(20, abortSignal)
    })
  }

  #use<T>(signal: AbortSignal, call: (client: Docker, abortSignal: AbortSignal) => Promise<T>): Promise<T> {
    return this.#with.engine.use(signal, call, CHANGE_MS)
  }
}
