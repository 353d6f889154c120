import type { DockerEngine } from '../docker/engine/docker-engine.ts'
import type { EngineAddress } from '../docker/engine/types.ts'
import type { DockerSource } from '../docker/source.ts'
import { HelperContainers } from '../helpers/containers.ts'
import type { HelperDefinition } from '../helpers/definition.ts'
import type { HelperProgram } from '../helpers/program.ts'
import { keepResident } from '../helpers/resident.ts'
import { GUARD_LABELS, guardDefinition } from './definition.ts'
import { GuardError } from './errors.ts'

interface GuardContainersOptions {
  readonly node: string
  readonly folder: string
  readonly socket: EngineAddress
  readonly withRunOnce: boolean
  /** Id of the agent's container, or its beginning; empty if it runs in none. */
  readonly ownContainer: string
  readonly program: () => HelperProgram
}

interface GuardContainersCollaborators {
  readonly engine: Pick<DockerEngine, 'use'>
  readonly source: Pick<DockerSource, 'fates' | 'standing'>
}

/** The containers of this host's guards. There are two only while one replaces the other. All calls may throw DockerError. */
export class GuardContainers {
  readonly #options: GuardContainersOptions
  readonly #with: GuardContainersCollaborators
  readonly #containers: HelperContainers
  #definition: HelperDefinition | null = null

  constructor(options: GuardContainersOptions, collaborators: GuardContainersCollaborators) {
    this.#options = options
    this.#with = collaborators
    this.#containers = new HelperContainers(collaborators.engine)
  }

  /** Returns the names of this host's guards, including those of earlier releases. */
  names(): string[] {
    const { node, folder } = this.#options
    return this.#with.source
      .fates()
      .map(({ translation }) => translation.container)
      .filter(({ labels }) => labels[GUARD_LABELS.node] === node || labels[GUARD_LABELS.folder] === folder)
      .map(({ name }) => name)
  }

  /** Returns the name of the guard that this agent creates. @throws GuardError `GRD_UNSUPPORTED` */
  async name(signal: AbortSignal): Promise<string> {
    return (await this.#define(signal)).name
  }

  /** Makes that guard run. An older guard runs on beside it, until `Guard` has seen the new one's heartbeat. */
  async start(signal: AbortSignal): Promise<void> {
    await keepResident(this.#containers, await this.#define(signal), signal)
  }

  /** Tells whether a guard computes, as one does that is still starting. */
  isBusy(name: string, signal: AbortSignal): Promise<boolean> {
    return this.#containers.isBusy(name, signal)
  }

  remove(name: string, signal: AbortSignal): Promise<void> {
    return this.#containers.remove(name, signal, { withImageVolumes: true })
  }

  async #define(signal: AbortSignal): Promise<HelperDefinition> {
    const { socket, ownContainer, program } = this.#options
    if (socket.kind !== 'unix')
      throw new GuardError(
        'GRD_UNSUPPORTED',
        'the engine is reached over TCP, and the guard needs its socket',
      )
    if (this.#with.source.standing.info?.product === 'podman')
      throw new GuardError('GRD_UNSUPPORTED', 'Podman has no daemon that would start the guard again')
    if (this.#definition !== null) return this.#definition
    // An engine that does not know the agent's container runs inside it.
    const own = ownContainer === '' ? null : await this.#containers.inspect(ownContainer, signal)
    this.#definition = guardDefinition({ ...this.#options, socket: socket.path, program: program(), own })
    return this.#definition
  }
}
