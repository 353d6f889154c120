import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import type Docker from 'dockerode'
import { backoffMs } from '../../runtime/backoff.ts'
import { isOverloaded } from '../../runtime/overload.ts'
import { TAR_END } from '../../runtime/tar-header.ts'
import { pause } from '../../runtime/wait.ts'
import type { DockerEngine } from '../docker/engine/docker-engine.ts'
import { unlessStatus } from '../docker/engine/refusals.ts'
import { EMPTY_IMAGE, type HelperDefinition } from './definition.ts'

const LOOKS = { firstMs: 20, maxMs: 500 }
/** The processor time of a container is compared over this time. */
const SAMPLE_MS = 1000
/** A helper that only waits uses less than this in that time. */
const BUSY_MS = 100

/** The calls to the engine from which the life cycles of helpers are built. An `id` may be a name. All methods throw DockerError. */
export class HelperContainers {
  readonly #engine: Pick<DockerEngine, 'use'>
  readonly #timeoutMs: number

  /** @param timeoutMs how long each method may take */
  constructor(engine: Pick<DockerEngine, 'use'>, timeoutMs = 30_000) {
    this.#engine = engine
    this.#timeoutMs = timeoutMs
  }

  /** Returns the containers that match these filters of the engine, whether they run or not. */
  list(filters: Record<string, string[]>, signal: AbortSignal): Promise<Docker.ContainerInfo[]> {
    return this.call(signal, (docker, abortSignal) =>
      docker.listContainers({ all: true, filters, abortSignal }),
    )
  }

  /** Returns the details of a container; null if it does not exist. */
  inspect(id: string, signal: AbortSignal): Promise<Docker.ContainerInspectInfo | null> {
    return this.call(signal, (docker, abortSignal) =>
      docker.getContainer(id).inspect({ abortSignal }).catch(unlessStatus(404)),
    )
  }

  /** Creates a container, and first the empty image if the engine lacks it. */
  create(definition: HelperDefinition, signal: AbortSignal): Promise<void> {
    return this.call(signal, async (docker, abortSignal) => {
      const attempt = () => docker.createContainer({ ...definition, abortSignal })
      if ((await attempt().catch(unlessStatus(404))) !== null) return
      const [repo = '', tag = ''] = EMPTY_IMAGE.split(':')
      await text(await docker.importImage(Readable.from([TAR_END]), { repo, tag, abortSignal }))
      await attempt()
    })
  }

  /** Starts a container, unless it runs. */
  async start(id: string, signal: AbortSignal): Promise<void> {
    await this.call(signal, (docker, abortSignal) =>
      docker.getContainer(id).start({ abortSignal }).catch(unlessStatus(304)),
    )
  }

  /**
   * Kills and removes a container. It returns at once if the container is missing, or if the engine is removing it already.
   * @param withImageVolumes also deletes the unnamed volumes that the container's image has declared
   */
  async remove(id: string, signal: AbortSignal, { withImageVolumes = false } = {}): Promise<void> {
    await this.call(signal, (docker, abortSignal) => {
      const options = { force: true, v: withImageVolumes, abortSignal }
      return docker.getContainer(id).remove(options).catch(unlessStatus(404, 409))
    })
  }

  /** As `remove`, but also waits for a removal that is under way. Afterwards the container's volumes and addresses are free. */
  async removeAndWait(id: string, signal: AbortSignal): Promise<void> {
    await this.remove(id, signal)
    await this.call(signal, async (docker, abortSignal) => {
      for (
        let looks = 0;
        await docker.getContainer(id).inspect({ abortSignal }).catch(unlessStatus(404));
        looks++
      )
        await pause(backoffMs(LOOKS, looks), abortSignal)
    })
  }

  /** Tells whether a container computes, as one does that is still starting. On an overloaded host, any processor time counts. */
  async isBusy(id: string, signal: AbortSignal): Promise<boolean> {
    const usedMs = (): Promise<number> =>
      this.call(signal, async (docker, abortSignal) => {
        const options = { stream: false, 'one-shot': true, abortSignal } as const
        const stats = await docker
          .getContainer(id)
          .stats(options)
          .catch(unlessStatus(403, 404, 409, 500))
        return (stats?.cpu_stats?.cpu_usage?.total_usage ?? 0) / 1e6
      })
    const before = await usedMs()
    if (before === 0) return false
    await pause(SAMPLE_MS, signal)
    return (await usedMs()) - before > (isOverloaded() ? 0 : BUSY_MS)
  }

  /** Makes any other call, with the same time limit. */
  call<T>(signal: AbortSignal, call: (docker: Docker, abortSignal: AbortSignal) => Promise<T>): Promise<T> {
    return this.#engine.use(signal, call, this.#timeoutMs)
  }
}
