/*
 * The anchor is a container that mounts the volumes of this host's projects read-only, and only sleeps. Docker deletes no volume that
 * a container mounts, so `docker volume prune` and `docker compose down -v` leave them alone. It runs, because `docker system prune`
 * first removes all stopped containers. The engine restarts it, so it also protects while the agent is down.
 *
 * The mounts of a container cannot change, so a new anchor starts before the old one is removed. `keeper.ts` chooses the volumes.
 */

import { randomBytes } from 'node:crypto'
import type Docker from 'dockerode'
import { messageOf } from '../../../../runtime/errors.ts'
import { SerialQueue } from '../../../../runtime/serial-queue.ts'
import type { DockerEngine } from '../../../docker/engine/docker-engine.ts'
import { refusalIn, unlessStatus } from '../../../docker/engine/refusals.ts'
import { createFromEmptyImage } from '../../../guard/containers.ts'
import { EMPTY_IMAGE } from '../../../helpers/definition.ts'
import { hostPrograms } from '../../../helpers/host-programs.ts'

/** The label of an anchor. Its value is the name of the node. */
export const ANCHOR_LABEL = 'io.constellation.anchor'
/** Lists the volumes of an anchor, with commas between them. */
const VOLUMES_LABEL = 'io.constellation.anchor.volumes'
const CALL_MS = 60_000
const FOREVER_SECONDS = 2 ** 31 - 1
/** The engine creates a volume that a new container misses. It rejects this option then, and ignores it for a volume that exists. */
const ONLY_IF_PRESENT = { Name: 'local', Options: { 'must-exist': 'true' } }

/** The anchor of this host. All methods throw DockerError. */
export class Anchor {
  readonly #engine: Pick<DockerEngine, 'use'>
  readonly #node: string
  readonly #queue = new SerialQueue()

  constructor(engine: Pick<DockerEngine, 'use'>, node: string) {
    this.#engine = engine
    this.#node = node
  }

  /** Makes the anchor hold exactly these volumes, which must exist. Returns why it does not run; null if it does, or is not needed. */
  hold(volumes: readonly string[], signal: AbortSignal): Promise<string | null> {
    const wanted = [...new Set(volumes)].sort()
    return this.#queue.run(async () => {
      const all = await this.#list({ label: [`${ANCHOR_LABEL}=${this.#node}`] }, signal)
      const kept = all.find(
        ({ Labels, State }) =>
          Labels[VOLUMES_LABEL] === wanted.join() && !['dead', 'removing'].includes(State),
      )
      const id = kept?.Id ?? (wanted.length === 0 ? null : await this.#create(this.#node, wanted, signal))
      const isRunning = kept?.State === 'running' || kept?.State === 'paused'
      const problem = id === null || isRunning ? null : await this.#start(id, signal)
      for (const each of all) if (each !== kept) await this.#remove(each.Id, signal)
      return problem
    })
  }

  /** Lets go of a volume and calls `remove`, unless another container mounts it too. Returns what `remove` returns, or false. */
  release(volume: string, signal: AbortSignal, remove: () => Promise<boolean>): Promise<boolean> {
    return this.#queue.run(async () => {
      const holders = await this.#list({ volume: [volume] }, signal)
      if (holders.some(({ Labels }) => !(ANCHOR_LABEL in Labels))) return false
      for (const { Id, Labels } of holders) {
        const rest = (Labels[VOLUMES_LABEL] ?? '').split(',').filter((name) => name !== volume)
        // A full disk has no room for a successor, and the deletion may be meant to make room. The keeper adds one afterwards.
        if (rest.length > 0)
          await this.#create(Labels[ANCHOR_LABEL] ?? '', rest, signal).then(
            (id) => this.#start(id, signal),
            unlessStatus(400, 500),
          )
        await this.#remove(Id, signal)
      }
      return remove()
    })
  }

  #list(filters: Record<string, string[]>, signal: AbortSignal): Promise<Docker.ContainerInfo[]> {
    return this.#call(signal, (docker, abortSignal) =>
      docker.listContainers({ all: true, filters, abortSignal }),
    )
  }

  /** Returns the name of the new container. */
  async #create(node: string, volumes: readonly string[], signal: AbortSignal): Promise<string> {
    const name = `constellation-anchor-${randomBytes(4).toString('hex')}`
    const create = (programs: ReturnType<typeof hostPrograms>) =>
      this.#call(signal, (docker, abortSignal) =>
        createFromEmptyImage(docker, { name, ...definitionOf(node, volumes, programs) }, abortSignal),
      )
    // An agent in a container may have folders that its host lacks. An anchor that cannot run still stops `docker volume prune`.
    if ((await create(hostPrograms({ paths: [], libraries: [] })).catch(unlessStatus(400))) === null)
      await create({ mounts: [], env: [] })
    return name
  }

  /** Returns the engine's refusal; null if the container runs. */
  async #start(id: string, signal: AbortSignal): Promise<string | null> {
    try {
      await this.#call(signal, (docker, abortSignal) =>
        docker.getContainer(id).start({ abortSignal }).catch(unlessStatus(304)),
      )
      return null
    } catch (error) {
      if (refusalIn(error) === null) throw error
      return messageOf(error)
    }
  }

  async #remove(id: string, signal: AbortSignal): Promise<void> {
    await this.#call(signal, (docker, abortSignal) =>
      docker.getContainer(id).remove({ force: true, abortSignal } as Docker.ContainerRemoveOptions),
    ).catch(unlessStatus(404, 409))
  }

  #call<T>(signal: AbortSignal, call: (docker: Docker, abortSignal: AbortSignal) => Promise<T>): Promise<T> {
    return this.#engine.use(signal, call, CALL_MS)
  }
}

/** The anchor runs the host's `sleep` as nobody, without a network or capabilities. */
function definitionOf(
  node: string,
  volumes: readonly string[],
  programs: ReturnType<typeof hostPrograms>,
): Docker.ContainerCreateOptions {
  const mounts = volumes.map(
    (Source): Docker.MountSettings => ({
      ...{ Type: 'volume', Source, Target: `/volumes/${Source}`, ReadOnly: true },
      VolumeOptions: { NoCopy: true, Labels: {}, DriverConfig: ONLY_IF_PRESENT },
    }),
  )
  return {
    Image: `${EMPTY_IMAGE.repo}:${EMPTY_IMAGE.tag}`,
    Cmd: ['sleep', String(FOREVER_SECONDS)],
    Env: [...programs.env],
    User: '65534:65534',
    // The first process of a container ignores SIGTERM, which would delay each shutdown of the engine.
    StopSignal: 'SIGKILL',
    Labels: {
      [ANCHOR_LABEL]: node,
      [VOLUMES_LABEL]: volumes.join(),
      'constellation.enable': 'false',
      'traefik.enable': 'false',
    },
    HostConfig: {
      Mounts: [...programs.mounts, ...mounts],
      NetworkMode: 'none',
      ReadonlyRootfs: true,
      CapDrop: ['ALL'],
      SecurityOpt: ['no-new-privileges', 'label=disable'],
      RestartPolicy: { Name: 'always' },
      Ulimits: [{ Name: 'nofile', Soft: 1024, Hard: 1024 }],
    },
  }
}
