import type { Duplex } from 'node:stream'
import type { NodeReports } from '../../../discovery/mesh/reports.ts'
import type { MeshSockets } from '../../../discovery/mesh/types.ts'
import type { Timers } from '../../../runtime/clock.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { abortable, pause } from '../../../runtime/wait.ts'
import { refusalIn } from '../../docker/engine/refusals.ts'
import { ProjectError } from '../errors.ts'
import type { Images } from '../runner/collaborators.ts'
import type { PinnedImage, RegistryLogin, Version } from '../version.ts'
import type { EngineImages } from './engine-images.ts'
import { parseName, repositoryOf } from './names.ts'
import { downloads, meter, StallTimeout } from './progress.ts'
import { askHoldings, type ImageHost } from './questions.ts'
import { reasonOf } from './registry-answer.ts'
import type { Tags, WantedImage } from './tags.ts'
import { type PackedImage, PURPOSE, receive, send } from './transfer.ts'

interface HostImagesCollaborators {
  readonly node: string
  readonly engine: EngineImages
  readonly tags: Tags
  /** Those that run projects. */
  readonly hosts: () => readonly ImageHost[]
  readonly reports: Pick<NodeReports, 'offer' | 'ask' | 'askAll'>
  readonly sockets: MeshSockets
  readonly timers: Timers
}

type Tell = (text: string) => void

/** The engine is silent while it checks a large layer, and between its own retries. */
const PULL_STALL_MS = 120_000
/** Each costs the engine a temporary copy of the image. Further hosts wait. */
const SENDS_MAX = 2
const SEND_TURN_MS = 200
const SOURCES_MAX = 4

/** Gets the images of versions onto this host, and gives them to other hosts. */
export class HostImages implements Images {
  readonly #with: HostImagesCollaborators
  #sends = 0

  constructor(collaborators: HostImagesCollaborators) {
    this.#with = collaborators
    collaborators.sockets.accept(PURPOSE, (_from, socket) => this.#serve(socket))
  }

  async fetch(
    version: Version,
    logins: readonly RegistryLogin[],
    tell: Tell,
    signal: AbortSignal,
  ): Promise<void> {
    const { tags } = this.#with
    for (const [name, image] of Object.entries(version.images))
      await abortable(
        tags.exclusively(image.reference, () => this.#fetch({ name, image }, logins, tell, signal)),
        signal,
      )
  }

  async #fetch(
    wanted: WantedImage,
    logins: readonly RegistryLogin[],
    tell: Tell,
    signal: AbortSignal,
  ): Promise<void> {
    const { engine, tags, node } = this.#with
    const { name, image } = wanted
    const platform = await engine.platform(signal)
    const checkPlatform = (platforms: readonly string[]): void => {
      if (platforms.length === 0 || platforms.includes(platform)) return
      const message = `the image "${name}" is for ${platforms.join(', ')}, and ${node} is ${platform}: build it for that too, or choose other hosts with --on`
      throw new ProjectError('PRJ_FAILED', message)
    }
    checkPlatform(image.platforms)
    let here = await tags.hold(wanted, signal)
    const failures: string[] = []
    const attempt = async (source: string, get: () => Promise<void>): Promise<void> => {
      try {
        await get()
        here = await tags.hold(wanted, signal)
        if (here === null) failures.push(`${source}: it did not arrive`)
      } catch (error) {
        signal.throwIfAborted()
        failures.push(`${source}: ${reasonOf(refusalIn(error)?.message ?? messageOf(error), login)}`)
      }
    }
    const parts = parseName(name)
    const login = logins.find(({ registry }) => registry === parts?.registry) ?? null
    if (here === null && parts !== null && image.digest !== undefined) {
      const show = meter(`pulling "${name}"`, tell, this.#with.timers)
      await attempt(parts.registry, () =>
        this.#pull(`${repositoryOf(parts)}@${image.digest}`, login, show, signal),
      )
    }
    // A host has our tag only for what it has pulled by the digest, or got from one that did. So the registry may be down.
    for (const host of here === null ? await this.#sourcesOf(wanted, platform, signal) : [])
      if (here === null) await attempt(host.name, () => this.#copy(host, wanted, tell, signal))
    if (here === null) throw new ProjectError('PRJ_FAILED', notFetched(name, image, failures))
    // Such an image would run, but the engine also hides its VOLUMEs, whose data would then be lost.
    if (here.platform === '/')
      throw new ProjectError(
        'PRJ_FAILED',
        `Docker on ${node} cannot inspect the image "${name}", as happens if its containerd store has the same layers from "docker load": upgrade Docker there, or choose other hosts with --on`,
      )
    checkPlatform([here.platform])
  }

  async #pull(
    name: string,
    login: RegistryLogin | null,
    show: ReturnType<typeof meter>,
    signal: AbortSignal,
  ): Promise<void> {
    const stall = new StallTimeout(this.#with.timers)
    const count = downloads(show)
    const onLine: typeof count = (line) => {
      stall.allow(PULL_STALL_MS)
      count(line)
    }
    stall.allow(PULL_STALL_MS)
    await this.#with.engine
      .pull(name, login, onLine, AbortSignal.any([signal, stall.signal]))
      .finally(() => stall.end())
  }

  /** Those that have the tag, in random order to spread the load; then the origin, which may still have to set it. */
  async #sourcesOf(
    { image }: WantedImage,
    platform: string,
    signal: AbortSignal,
  ): Promise<readonly ImageHost[]> {
    const others = this.#with.hosts().filter(({ name, isAlive }) => isAlive && name !== this.#with.node)
    const { of } = await askHoldings(this.#with.reports, others, [image.reference], signal)
    const holders = of(image.reference)
      .filter((held) => held.platform === platform)
      .map(({ node }) => ({ node, order: Math.random() }))
      .sort((a, b) => a.order - b.order)
      .slice(0, SOURCES_MAX)
    const names = new Set([...holders.map(({ node }) => node), image.origin])
    return [...names].flatMap((node) => others.filter(({ name }) => name === node))
  }

  async #copy(host: ImageHost, { name, image }: WantedImage, tell: Tell, signal: AbortSignal): Promise<void> {
    const { engine, sockets, timers } = this.#with
    const show = meter(`copying "${name}" from ${host.name}`, tell, timers)
    const { socket } = await sockets.open(host.id, PURPOSE, signal)
    await receive(
      socket,
      image.reference,
      { load: (file, until) => engine.load(file, until), show },
      timers,
      signal,
    )
  }

  #serve(socket: Duplex): void {
    void send(socket, (tag, signal) => this.#pack(tag, signal), this.#with.timers)
  }

  /** Holds a turn until the signal aborts, which it does when the socket closes. */
  async #pack(tag: string, signal: AbortSignal): Promise<PackedImage> {
    const { engine, tags } = this.#with
    const wanted = await tags.named(tag, signal)
    if (wanted === null) throw new Error('no project has that image')
    const image = await tags.hold(wanted, signal)
    if (image === null) throw new Error('it no longer has the image')
    while (this.#sends >= SENDS_MAX && !signal.aborted) await pause(SEND_TURN_MS, signal)
    signal.throwIfAborted()
    this.#sends += 1
    signal.addEventListener('abort', () => void this.#sends--, { once: true })
    return { file: await engine.save(tag, signal), bytes: image.bytes }
  }
}

function notFetched(name: string, { digest, origin }: PinnedImage, failures: readonly string[]): string {
  const why = failures.length === 0 ? 'no host that answers has it' : failures.join('; ')
  const remedy =
    digest === undefined
      ? `Bring ${origin} back, restore a backup, or build the image on another host and deploy there`
      : 'If the login has expired, run "docker login" and deploy again'
  return `cannot get the image "${name}" (${why}). ${remedy}`
}
