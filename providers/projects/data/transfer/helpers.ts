import { hash } from 'node:crypto'
import type { Socket } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import { messageOf } from '../../../../runtime/errors.ts'
import {
  CommandHelpers,
  type CommandHelpersCollaborators,
  type CommandHelpersOptions,
} from '../../../helpers/commands.ts'
import { HelperError } from '../../../helpers/errors.ts'
import { exchange } from '../../../helpers/exchange.ts'
import { hostProgramsProblem } from '../../../helpers/host-programs.ts'
import { mountOf } from '../../../helpers/mounts.ts'
import { ownProgram } from '../../../helpers/program.ts'
import type { RootCommand } from '../../../helpers/root-command.ts'
import { SocketHelper } from '../../../helpers/socket-helper.ts'
import type { ProjectStore } from '../../model/store.ts'
import type { InfoClient } from '../storage/storage.ts'
import { MOVE_ARGUMENT, OTHER_PLACES_PATH, PLACES_PATH } from './helper/invocation.ts'
import type { HelperMethodCall, MoveHelperSpec } from './helper-spec.ts'
import { HelperFailure } from './wire.ts'

interface HelpersCollaborators extends CommandHelpersCollaborators {
  readonly store: Pick<ProjectStore, 'projects' | 'onChange'>
}

interface Helper {
  readonly spec: MoveHelperSpec
  readonly container: SocketHelper
  /** Resolves when this helper container and all earlier helper containers of the same project are gone. */
  readonly ended: Promise<void>
}

/** The helper container needs SYS_ADMIN, or Linux hides the extended attributes `trusted.*` and refuses to write `security.*`. */
const READING = ['SYS_ADMIN']
const WRITING = [...READING, 'CHOWN', 'FOWNER', 'FSETID', 'MKNOD', 'SETFCAP']
const CALL_MS = 30_000
const METADATA_METHODS: readonly HelperMethodCall['method'][] = [
  'survey',
  'unsupported',
  'listMetadata',
  'applyMetadata',
]

/**
 * Runs a helper container (`helper/main.ts`) for each project that moves from or to this host, from the first call until the data
 * are copied. The helper remembers what it has read, so the final sync neither starts a container nor reads unchanged files.
 */
export class MoveHelpers {
  readonly #options: CommandHelpersOptions
  readonly #with: HelpersCollaborators
  readonly #commands: CommandHelpers
  /** The running helper containers that copy the data of moving projects, keyed by the project's name. */
  readonly #helpers = new Map<string, Helper>()
  readonly #unsubscribe: () => void
  /** Whether Docker ran with userns-remap when the last helper container was started. */
  #isRemapped = false

  constructor(options: CommandHelpersOptions, collaborators: HelpersCollaborators) {
    this.#options = options
    this.#with = collaborators
    this.#commands = new CommandHelpers(
      { name: 'moves', owner: `${options.node}/moves` },
      options,
      collaborators,
    )
    this.#unsubscribe = collaborators.store.onChange(() => {
      for (const { spec, container } of this.#helpers.values()) if (!this.#isNeeded(spec)) container.stop()
    })
  }

  /** Tells whether this host can run the helper containers that copy data in a move; an agent in a container cannot. @throws DockerError */
  async canRun(signal: AbortSignal): Promise<boolean> {
    return (await hostProgramsProblem(this.#with.engine, signal)) === null
  }

  /** Calls a method in a move's helper container, yields its output and returns its result. @throws HelperFailure; errors of `input` or `signal` */
  async *call(
    spec: MoveHelperSpec,
    { method, args = [], input }: HelperMethodCall,
    signal: AbortSignal,
  ): AsyncGenerator<Buffer, unknown> {
    const fail = (cause: unknown): never => {
      signal.throwIfAborted()
      throw new HelperFailure(`${this.#options.node}: ${messageOf(cause)}`, { cause })
    }
    const socket = await this.#connect(spec, signal).catch(fail)
    // With userns-remap, only Docker's archive API translates user ids. The helper container may then run only `survey`, a check that transfers no ids.
    if (this.#isRemapped && method !== 'survey') {
      socket.destroy()
      fail(new Error('Docker runs with userns-remap'))
    }
    const isOfMetadata = METADATA_METHODS.includes(method)
    const keys = Object.keys({ ...spec.places, ...spec.otherPlaces })
    const roots = Object.fromEntries(keys.map((key) => [key, mountPathOf(spec, key)]))
    try {
      return yield* exchange(socket, { method, args: isOfMetadata ? [roots, ...args] : args }, signal, input)
    } catch (error) {
      if (!(error instanceof HelperError)) throw error
      // Copying file metadata has no fallback, so a failure ends the helper container. The retry starts a new one, which mounts any replaced folders afresh.
      if (isOfMetadata) await this.end(spec.project)
      return fail(error)
    }
  }

  /** Stops a project's move helper container, or one left by a killed agent, which would keep volumes from being deleted. Never rejects. */
  async end(project: string): Promise<void> {
    const helper = this.#helpers.get(project)
    helper?.container.stop()
    await (helper?.ended ?? this.#commands.prepare().catch(() => {}))
  }

  /** Waits until a project's helper container is gone, if it has been told to stop. Never rejects. */
  async untilGone(project: string): Promise<void> {
    const helper = this.#helpers.get(project)
    if (helper?.container.isStopped) await helper.ended
  }

  stop(): Promise<void> {
    this.#unsubscribe()
    return this.#commands.stop()
  }

  #isNeeded({ project, id }: MoveHelperSpec): boolean {
    const move = this.#with.store.projects.values.get(project)?.move
    return move?.id === id && move.step !== 'starting'
  }

  async #connect(spec: MoveHelperSpec, signal: AbortSignal): Promise<Socket> {
    signal.throwIfAborted()
    if (!this.#isNeeded(spec)) throw new Error('the move has ended')
    const known = this.#helpers.get(spec.project)
    const isFit = known?.container.isStopped === false && isDeepStrictEqual(known.spec, spec)
    const socket = await (isFit ? known : this.#start(spec, known)).container.connect(signal)
    if (socket === null) throw new Error('the helper container has ended')
    return socket
  }

  #start(spec: MoveHelperSpec, previous: Helper | undefined): Helper {
    previous?.container.stop()
    const container = new SocketHelper(this.#commands, async (signal) => {
      // Wait for the previous helper container to end, because two must never work on the same data.
      await previous?.ended
      return this.#commandFor(spec, signal)
    })
    const ended: Promise<void> = Promise.all([previous?.ended, container.ended]).then(() => {
      if (this.#helpers.get(spec.project)?.ended === ended) this.#helpers.delete(spec.project)
    })
    const helper = { spec, container, ended }
    this.#helpers.set(spec.project, helper)
    return helper
  }

  async #commandFor(spec: MoveHelperSpec, signal: AbortSignal): Promise<RootCommand> {
    const { SecurityOptions } = await this.#with.engine.use(
      signal,
      (docker, abortSignal) => (docker as unknown as InfoClient).info({ abortSignal }),
      CALL_MS,
    )
    this.#isRemapped = SecurityOptions?.includes('name=userns') ?? false
    const { places, otherPlaces, isSource } = spec
    const program = ownProgram(
      this.#options.sources,
      'providers/projects/data/transfer/helper',
      'providers/helpers',
    )
    const data = Object.entries({ ...places, ...otherPlaces }).map(([key, place]) =>
      mountOf(place, mountPathOf(spec, key), isSource),
    )
    return {
      command: [...program.command, MOVE_ARGUMENT],
      program,
      mounts: data,
      capabilities: isSource ? READING : WRITING,
    }
  }
}

/** Returns where a move's helper container mounts a volume or folder. The last segment is sent between hosts, so all releases must agree on it. */
function mountPathOf({ places }: MoveHelperSpec, key: string): string {
  return `${key in places ? PLACES_PATH : OTHER_PLACES_PATH}/${hash('sha256', key).slice(0, 12)}`
}
