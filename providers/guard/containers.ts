import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import type Docker from 'dockerode'
import type { DockerEngine } from '../docker/engine/docker-engine.ts'
import { unlessStatus } from '../docker/engine/refusals.ts'
import type { EngineAddress } from '../docker/engine/types.ts'
import type { DockerSource } from '../docker/source.ts'
import { EMPTY_IMAGE } from '../helpers/definition.ts'
import type { HelperProgram } from '../helpers/program.ts'
import { GUARD_LABELS, type GuardDefinition, guardDefinition } from './definition.ts'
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

const CHANGE_MS = 30_000
/** Two blocks of zeros end a tar file. */
const EMPTY_TAR_BYTES = 1024

/** The containers of this host's guards. There are two only while one replaces the other. All calls may throw DockerError. */
export class GuardContainers {
  readonly #options: GuardContainersOptions
  readonly #with: GuardContainersCollaborators
  #definition: GuardDefinition | null = null

  constructor(options: GuardContainersOptions, collaborators: GuardContainersCollaborators) {
    this.#options = options
    this.#with = collaborators
  }

  /** The names of those that exist, also from earlier releases. */
  names(): string[] {
    const { node, folder } = this.#options
    return this.#with.source
      .fates()
      .map(({ translation }) => translation.container)
      .filter(({ labels }) => labels[GUARD_LABELS.node] === node || labels[GUARD_LABELS.folder] === folder)
      .map(({ name }) => name)
  }

  /** The name of the guard that this agent makes. @throws GuardError `GRD_UNSUPPORTED` */
  async name(signal: AbortSignal): Promise<string> {
    return (await this.#define(signal)).name
  }

  /** Creates and starts that guard, as far as it needs that. */
  async start(signal: AbortSignal): Promise<void> {
    const definition = await this.#define(signal)
    await this.#use(signal, async (client, abortSignal) => {
      const container = client.getContainer(definition.name)
      const found = await container.inspect({ abortSignal }).catch(unlessStatus(404))
      if (found?.State.Paused) await container.unpause({ abortSignal })
      if (found?.State.Running) return
      if (found === null) await createFromEmptyImage(client, definition, abortSignal)
      await container.start({ abortSignal }).catch(unlessStatus(304))
    })
  }

  async remove(name: string, signal: AbortSignal): Promise<void> {
    await this.#use(signal, (client, abortSignal) => {
      const options = { force: true, v: true, abortSignal }
      return client.getContainer(name).remove(options).catch(unlessStatus(404, 409))
    })
  }

  async #define(signal: AbortSignal): Promise<GuardDefinition> {
    const { socket, ownContainer, program } = this.#options
    if (socket.kind !== 'unix')
      throw new GuardError('GRD_UNSUPPORTED', 'the engine is reached over TCP, and the guard has no network')
    if (this.#with.source.standing.info?.product === 'podman')
      throw new GuardError('GRD_UNSUPPORTED', 'Podman has no daemon that would start the guard again')
    if (this.#definition !== null) return this.#definition
    // An engine that does not know the agent's container runs inside it.
    const own =
      ownContainer === ''
        ? null
        : await this.#use(signal, (client, abortSignal) =>
            client.getContainer(ownContainer).inspect({ abortSignal }).catch(unlessStatus(404)),
          )
    this.#definition = guardDefinition({ ...this.#options, socket: socket.path, program: program(), own })
    return this.#definition
  }

  #use<T>(signal: AbortSignal, call: (client: Docker, abortSignal: AbortSignal) => Promise<T>): Promise<T> {
    return this.#with.engine.use(signal, call, CHANGE_MS)
  }
}

/** Creates a container, and first the empty image if the engine lacks it. */
export async function createFromEmptyImage(
  client: Docker,
  definition: Docker.ContainerCreateOptions,
  abortSignal: AbortSignal,
): Promise<void> {
  const attempt = () => client.createContainer({ ...definition, abortSignal })
  if ((await attempt().catch(unlessStatus(404))) !== null) return
  const tar = Readable.from([Buffer.alloc(EMPTY_TAR_BYTES)])
  await text(await client.importImage(tar, { ...EMPTY_IMAGE, abortSignal }))
  await attempt()
}
