import { hash } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { messageOf } from '../../../../runtime/errors.ts'
import { abortable } from '../../../../runtime/wait.ts'
import { HelperError } from '../../../helpers/errors.ts'
import { connectHelper, exchange } from '../../../helpers/exchange.ts'
import { HELPER_PATHS, mountOf } from '../../../helpers/mounts.ts'
import { ownProgram } from '../../../helpers/program.ts'
import {
  RootContainers,
  type RootContainersCollaborators,
  type RootContainersOptions,
} from '../../../restic/containers.ts'
import type { ProjectStore } from '../../store.ts'
import type { DataLocations } from '../places.ts'
import type { InfoClient } from '../storage.ts'
import { MOVE_ARGUMENT, PLACES_PATH } from './helper/invocation.ts'
import type { Tree } from './helper/tree.ts'
import { HelperFailure } from './wire.ts'

/** The data that a helper works on. */
export interface HelperOrder {
  readonly project: string
  /** Of the move. */
  readonly id: string
  readonly places: DataLocations
  readonly isSource: boolean
}

/** A call of a method of `Tree`. */
export interface TreeCall {
  readonly method: keyof Tree
  readonly args?: readonly unknown[]
  readonly input?: AsyncIterable<Buffer>
}

interface HelpersCollaborators extends RootContainersCollaborators {
  readonly store: Pick<ProjectStore, 'projects' | 'onChange'>
}

interface Helper {
  readonly order: HelperOrder
  /** Resolves with the folder of the socket when the helper listens. */
  readonly folder: Promise<string>
  readonly abort: AbortController
  /** Resolves when the container is gone. */
  readonly ended: Promise<void>
}

const WRITING = ['CHOWN', 'FOWNER', 'FSETID', 'MKNOD', 'SETFCAP']
const CALL_MS = 30_000
const DEMAND_GNU_TAR = `case $(tar --version) in *GNU*) ;; *) echo 'GNU tar is not installed' >&2; exit 1;; esac`

/**
 * Runs a container with `helper/main.ts` for each move from or to this host, from its first call until the data have been copied. It
 * remembers what it has read, so the last pass neither starts a container nor reads unchanged files.
 */
export class MoveHelpers {
  readonly #options: RootContainersOptions
  readonly #with: HelpersCollaborators
  readonly #containers: RootContainers
  /** By project. */
  readonly #helpers = new Map<string, Helper>()
  readonly #unsubscribe: () => void

  constructor(options: RootContainersOptions, collaborators: HelpersCollaborators) {
    this.#options = options
    this.#with = collaborators
    this.#containers = new RootContainers({ ...options, purpose: 'moves' }, collaborators)
    this.#unsubscribe = collaborators.store.onChange(() => {
      for (const { order, abort } of this.#helpers.values()) if (!this.#isNeeded(order)) abort.abort()
    })
  }

  /** Yields the output of a call, and returns its result. @throws HelperFailure; what its input throws; the reason of the signal */
  async *call(
    order: HelperOrder,
    { method, args = [], input }: TreeCall,
    signal: AbortSignal,
  ): AsyncGenerator<Buffer, unknown> {
    const fail = (cause: unknown): never => {
      signal.throwIfAborted()
      throw new HelperFailure(`${this.#options.node}: ${messageOf(cause)}`, { cause })
    }
    const socket = await this.#connect(order, signal).catch(fail)
    try {
      return yield* exchange(socket, { method, args }, signal, input)
    } catch (error) {
      if (error instanceof HelperError) fail(error)
      throw error
    }
  }

  /** Ends the helper of a project, or that of a killed agent, which would keep its volumes from being deleted. Never rejects. */
  async end(project: string): Promise<void> {
    const helper = this.#helpers.get(project)
    helper?.abort.abort()
    await (helper?.ended ?? this.#containers.prepare().catch(() => {}))
  }

  stop(): Promise<void> {
    this.#unsubscribe()
    return this.#containers.stop()
  }

  #isNeeded({ project, id }: HelperOrder): boolean {
    const move = this.#with.store.projects.values.get(project)?.move
    return move?.id === id && move.step !== 'starting'
  }

  async #connect(order: HelperOrder, signal: AbortSignal): Promise<Socket> {
    signal.throwIfAborted()
    if (!this.#isNeeded(order)) throw new Error('the move has ended')
    const known = this.#helpers.get(order.project)
    const isFit = known?.abort.signal.aborted === false && isDeepStrictEqual(known.order, order)
    const { folder, abort } = isFit ? known : this.#start(order, known)
    const socket = await connectHelper(await abortable(folder, signal))
    if (socket !== null) return socket
    abort.abort()
    throw new Error('the helper container has ended')
  }

  #start(order: HelperOrder, previous: Helper | undefined): Helper {
    const abort = new AbortController()
    const { promise: folder, resolve, reject } = Promise.withResolvers<string>()
    previous?.abort.abort()
    const ended: Promise<void> = Promise.resolve(previous?.ended)
      .then(() => this.#run(order, resolve, abort.signal))
      .then(() => reject(new Error('the helper container has ended')), reject)
      .finally(() => {
        if (this.#helpers.get(order.project)?.ended === ended) this.#helpers.delete(order.project)
      })
    const helper = { order, folder, abort, ended }
    this.#helpers.set(order.project, helper)
    return helper
  }

  async #run(
    { places, isSource }: HelperOrder,
    onListening: (folder: string) => void,
    signal: AbortSignal,
  ): Promise<void> {
    await this.#containers.prepare()
    const { SecurityOptions } = await this.#with.engine.use(
      signal,
      (docker, abortSignal) => (docker as unknown as InfoClient).info({ abortSignal }),
      CALL_MS,
    )
    // Only the engine's archive API translates the owners of files between such hosts.
    if (SecurityOptions?.includes('name=userns')) throw new Error('Docker runs with userns-remap')
    const program = ownProgram(
      this.#options.sources,
      'providers/projects/data/move/helper',
      'providers/projects/data/tar.ts',
      'providers/helpers',
    )
    const path = await mkdtemp(join(this.#containers.socketsFolder, 'move-'))
    const data = Object.entries(places).map(([key, place]) =>
      mountOf(place, `${PLACES_PATH}/${hash('sha256', key).slice(0, 12)}`, isSource),
    )
    const command = {
      before: DEMAND_GNU_TAR,
      command: [...program.command, MOVE_ARGUMENT],
      program,
      mounts: [...data, mountOf({ path }, HELPER_PATHS.socket)],
      capabilities: isSource ? [] : WRITING,
    }
    await this.#containers
      .demand(command, signal, () => onListening(path))
      .finally(() => rm(path, { recursive: true, force: true }))
  }
}
