import { statSync } from 'node:fs'
import type Docker from 'dockerode'
import { dockerClient } from '../../../discovery/health/probes/docker-client.ts'
import { reason } from '../../../discovery/health/probes/probe.ts'
import { DockerError } from '../errors.ts'
import { type Container, readContainer, type SecretsOf } from './container.ts'
import { type EngineEvent, LineSplitter, readEvent } from './events.ts'
import { ownContainerId } from './own-container.ts'
import { refusalIn, unlessStatus } from './refusals.ts'
import { RequestLimits } from './request-limits.ts'
import type { ContainerEngine, EngineAddress, EngineInfo, EventStream } from './types.ts'

/** Settings of the client of an engine. */
interface DockerEngineOptions {
  readonly address: EngineAddress
  /** How long one answer may take. Default 10,000. */
  readonly timeoutMs?: number
  /** For the masks of containers. Default: they have no secrets but those that an inspection shows. */
  readonly secretsOf?: SecretsOf
  /** As in `runtime/overload.ts`. With it, the time limits grow on an overloaded host. */
  readonly overloadClause?: () => string
}

/** The types of dockerode lack the options of this call. */
interface VersionClient {
  version(options: { readonly abortSignal: AbortSignal }): Promise<unknown>
}

/** The range of API versions that this client knows. Newer and older engines speak one of them too. */
const NEWEST: readonly [number, number] = [1, 53]
const OLDEST: readonly [number, number] = [1, 24]
/** Some proxies allow only paths with a version. Every engine within the range takes one of these. */
const VERSIONS_TO_ASK = ['', NEWEST.join('.'), '1.44', OLDEST.join('.')]
const TIMEOUT_MS = 10_000
/** A stop or a restart may take as long as this many answers, on top of the time that its container asks for. */
const STOP_TIMEOUTS = 12
const START_TIMEOUT_MS = 60_000
const GROUP_ADD = 'start the container with --group-add $(stat -c %g /var/run/docker.sock)'

/**
 * Talks to Docker, and to Podman over its compatible socket. Negotiates the version of the API, because Docker 29.0 refuses
 * versions below 1.44 and an old Docker refuses versions above its own.
 */
export class DockerEngine implements ContainerEngine {
  readonly #address: EngineAddress
  readonly #timeoutMs: number
  readonly #secretsOf: SecretsOf | undefined
  readonly #overloadClause: () => string
  readonly #limits = new RequestLimits({
    isOverloaded: () => this.#overloadClause() !== '',
    probe: () => this.#probe(),
  })
  #client: Docker | null = null
  #isProbing = false

  constructor(options: DockerEngineOptions) {
    this.#address = options.address
    this.#timeoutMs = options.timeoutMs ?? TIMEOUT_MS
    this.#secretsOf = options.secretsOf
    this.#overloadClause = options.overloadClause ?? (() => '')
  }

  async connect(signal: AbortSignal): Promise<EngineInfo> {
    // The first client loads dockerode, which must not count as time that the engine took.
    const clients = await Promise.all(VERSIONS_TO_ASK.map((version) => dockerClient(this.#address, version)))
    const info = await this.#call(signal, (abortSignal) => negotiate(clients, abortSignal))
    this.#client = await dockerClient(this.#address, info.apiVersion)
    return info
  }

  async events(onEvent: (event: EngineEvent) => void, signal: AbortSignal): Promise<EventStream> {
    const client = await this.#connected(signal)
    const closing = new AbortController()
    const stream = await this.#call(signal, (opening) =>
      client.getEvents({
        // Labels and actions are filtered here, because Podman filters before it translates its actions into Docker's.
        filters: { type: ['container', 'network'] },
        abortSignal: AbortSignal.any([opening, closing.signal]),
      }),
    )
    const splitter = new LineSplitter()
    const ended = Promise.withResolvers<Error>()
    const end = (cause?: unknown) =>
      ended.resolve(
        new DockerError('DKR_STREAM_ENDED', `${this.#name} closed the stream of events`, { cause }),
      )
    stream.on('data', (chunk: Buffer) => {
      for (const line of splitter.push(chunk)) {
        const event = readEvent(line)
        if (event !== null) onEvent(event)
      }
    })
    stream.once('end', () => end())
    stream.once('close', () => end())
    stream.on('error', end)
    return { ended: ended.promise, close: () => closing.abort() }
  }

  async list(signal: AbortSignal): Promise<readonly string[]> {
    const client = await this.#connected(signal)
    const answer = await this.#call(signal, (abortSignal) =>
      client.listContainers({ all: true, abortSignal }),
    )
    if (!Array.isArray(answer)) throw this.#garbled('the list of containers')
    return answer.map((container) => container?.Id).filter((id) => typeof id === 'string' && id !== '')
  }

  async inspect(id: string, signal: AbortSignal): Promise<Container | null> {
    const container = await this.#container(id, signal)
    return this.#call(signal, async (abortSignal) => {
      try {
        return readContainer(await container.inspect({ abortSignal }), this.#secretsOf)
      } catch (error) {
        if (refusalIn(error)?.status === 404) return null
        throw error
      }
    })
  }

  async restart(id: string, signal: AbortSignal, stopMs = 0): Promise<void> {
    const container = await this.#container(id, signal)
    await this.#call(
      signal,
      (abortSignal) => container.restart({ abortSignal }),
      STOP_TIMEOUTS * this.#timeoutMs + stopMs,
    )
  }

  async start(id: string, signal: AbortSignal): Promise<void> {
    const container = await this.#container(id, signal)
    await this.#call(
      signal,
      (abortSignal) => container.start({ abortSignal }).catch(unlessStatus(304)),
      START_TIMEOUT_MS,
    )
  }

  async stop(id: string, graceSeconds: number | null, signal: AbortSignal, stopMs = 0): Promise<void> {
    const container = await this.#container(id, signal)
    const grace = graceSeconds === null ? {} : { t: graceSeconds }
    await this.#call(
      signal,
      (abortSignal) => container.stop({ ...grace, abortSignal }).catch(unlessStatus(304)),
      STOP_TIMEOUTS * this.#timeoutMs + stopMs,
    )
  }

  /**
   * Any other call, with the same errors. The cause of a `DKR_REFUSED` is a `DockerRefusal` with the status.
   * @param timeoutMs until the answer has ended, so Infinity for a stream. Default: as for all calls
   */
  async use<T>(
    signal: AbortSignal,
    call: (client: Docker, abortSignal: AbortSignal) => Promise<T>,
    timeoutMs?: number,
  ): Promise<T> {
    const client = await this.#connected(signal)
    return this.#call(signal, (abortSignal) => call(client, abortSignal), timeoutMs)
  }

  get #name(): string {
    return engineName(this.#address)
  }

  async #connected(signal: AbortSignal): Promise<Docker> {
    if (this.#client === null) await this.connect(signal)
    if (this.#client === null) throw this.#garbled('its version')
    return this.#client
  }

  async #container(id: string, signal: AbortSignal): Promise<Docker.Container> {
    // dockerode puts the id into the path as it is.
    return (await this.#connected(signal)).getContainer(encodeURIComponent(id))
  }

  async #call<T>(
    signal: AbortSignal,
    call: (abortSignal: AbortSignal) => Promise<T>,
    timeoutMs = this.#timeoutMs,
  ): Promise<T> {
    const { signal: timeout, cancel } = this.#limits.begin(timeoutMs)
    try {
      const answer = await call(AbortSignal.any([signal, timeout]))
      this.#limits.noteAnswer()
      return answer
    } catch (error) {
      if (refusalIn(error) !== null) this.#limits.noteAnswer()
      signal.throwIfAborted()
      if (error instanceof DockerError) throw error
      if (timeout.aborted || (error instanceof Error && error.name === 'AbortError')) {
        throw new DockerError('DKR_TIMEOUT', `${this.#name} does not answer${this.#overloadClause()}`, {
          cause: error,
        })
      }
      throw this.#failure(error)
    } finally {
      cancel()
    }
  }

  #probe(): void {
    if (this.#client === null || this.#isProbing) return
    this.#isProbing = true
    void probeEngine(this.#client, AbortSignal.timeout(this.#timeoutMs))
      .then(
        () => this.#limits.noteAnswer(),
        () => {},
      )
      .finally(() => {
        this.#isProbing = false
      })
  }

  #failure(cause: unknown): DockerError {
    const refusal = refusalIn(cause)
    if (refusal?.status === 403) {
      const what = `${this.#name} does not allow ${refusal.request}: ${reason(cause)}`
      return new DockerError('DKR_FILTERED', what, { cause })
    }
    if (refusal !== null) {
      return new DockerError('DKR_REFUSED', `${this.#name} refused a request: ${reason(cause)}`, { cause })
    }
    const code = cause instanceof Error && 'code' in cause ? cause.code : undefined
    if (code === 'EACCES' && this.#address.kind === 'unix' && isInClosedFolder(this.#address.path)) {
      const what = `${this.#name} lies in a folder that the agent may not enter`
      return new DockerError('DKR_FOLDER_CLOSED', what, { cause })
    }
    if (code === 'EACCES') {
      const what = `${this.#name} may not be opened by this user: the group of the socket must be one of its groups`
      return new DockerError('DKR_DENIED', ownContainerId() === '' ? what : `${what}; ${GROUP_ADD}`, {
        cause,
      })
    }
    return new DockerError('DKR_UNREACHABLE', `${this.#name} does not answer: ${reason(cause)}`, { cause })
  }

  #garbled(what: string): DockerError {
    return new DockerError('DKR_GARBLED', `${this.#name} answered with something else than ${what}`)
  }
}

/** The name of an engine in messages. */
export function engineName(address: EngineAddress): string {
  return `the engine at ${formatEngineAddress(address)}`
}

/** Formats the address of an engine as the path of its socket or as `tcp://HOST:PORT`. */
export function formatEngineAddress(address: EngineAddress): string {
  return address.kind === 'unix' ? address.path : `tcp://${address.host}:${address.port}`
}

/** @param clients one for each of `VERSIONS_TO_ASK` */
async function negotiate(clients: readonly VersionClient[], abortSignal: AbortSignal): Promise<EngineInfo> {
  for (const client of clients) {
    try {
      return agree(await client.version({ abortSignal }))
    } catch (error) {
      const status = refusalIn(error)?.status
      if (status === undefined || (client === clients[0] && status !== 403)) throw error
    }
  }
  // The proxy lets no such request through. The paths then get no version.
  return { product: 'docker', version: '', apiVersion: '' }
}

/** The newest version of the API that both sides speak. @throws DockerError `DKR_VERSION` if there is none */
export function agree(answer: unknown): EngineInfo {
  const { ApiVersion, MinAPIVersion, Version, Components } = (answer ?? {}) as Record<string, unknown>
  const server = versionOf(ApiVersion)
  if (server === null)
    throw new DockerError('DKR_GARBLED', 'the engine did not say which API version it speaks')
  const least = versionOf(MinAPIVersion) ?? OLDEST
  const spoken = isBelow(NEWEST, server) ? NEWEST : server
  if (isBelow(spoken, OLDEST) || isBelow(spoken, least)) {
    throw new DockerError(
      'DKR_VERSION',
      `the engine speaks API versions ${least.join('.')} to ${server.join('.')}, this agent ${OLDEST.join('.')} to ${NEWEST.join('.')}`,
    )
  }
  const isPodman =
    Array.isArray(Components) &&
    Components.some((part: { Name?: unknown } | null) => /podman/i.test(String(part?.Name)))
  return {
    product: isPodman ? 'podman' : 'docker',
    version: typeof Version === 'string' ? Version : '',
    apiVersion: spoken.join('.'),
  }
}

function versionOf(value: unknown): readonly [number, number] | null {
  const [, major, minor] = /^([0-9]{1,4})\.([0-9]{1,4})$/.exec(String(value)) ?? []
  return major === undefined || minor === undefined ? null : [Number(major), Number(minor)]
}

function isBelow(a: readonly [number, number], b: readonly [number, number]): boolean {
  return a[0] < b[0] || (a[0] === b[0] && a[1] < b[1])
}

/** `stat` needs no right on the file itself, only on the folders above it. */
function isInClosedFolder(path: string): boolean {
  try {
    statSync(path)
    return false
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EACCES'
  }
}

/** Resolves once the engine has answered. Unlike a request for the version, this one makes the engine start no program. */
export async function probeEngine(client: Docker, abortSignal: AbortSignal): Promise<void> {
  await client.listContainers({ limit: 1, abortSignal })
}
