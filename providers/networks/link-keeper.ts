import { messageOf } from '../../runtime/errors.ts'
import type { DockerEngine } from '../docker/engine/docker-engine.ts'
import type { Exchange } from './exchange.ts'
import type { HeldNetwork } from './host-state.ts'
import { LinkContainers } from './link-containers.ts'

/** A link that has not answered for this long gets a new container. */
const SILENT_MS = 20_000
/** A failed start causes events of the engine, which must not cause the next start at once. */
const PAUSE_MS = 1_000

interface Outage {
  readonly sinceMs: number
  createdMs: number
  triedMs: number
  problem: string
}

/** Keeps the links of this host running, and knows why one is down. */
export class LinkKeeper {
  readonly #containers: LinkContainers
  readonly #exchange: Pick<Exchange, 'linkOf'>
  /** By the name of the network. */
  readonly #outages = new Map<string, Outage>()
  /** The networks whose link is known to run this release. */
  readonly #current = new Set<string>()

  constructor(engine: Pick<DockerEngine, 'use'>, exchange: Pick<Exchange, 'linkOf'>) {
    this.#containers = new LinkContainers(engine)
    this.#exchange = exchange
  }

  isUp(network: HeldNetwork): boolean {
    return this.#exchange.linkOf(network).channel.isResponsive
  }

  /** Says why a link has been down for longer than a start takes; otherwise null. */
  problemOf(network: HeldNetwork): string | null {
    const outage = this.isUp(network) ? undefined : this.#outages.get(network.name)
    return outage !== undefined && performance.now() - outage.sinceMs > SILENT_MS ? outage.problem : null
  }

  /** Starts or replaces a link if it needs that. Call it regularly while the link is down. It never rejects. */
  async keep(network: HeldNetwork, signal: AbortSignal): Promise<void> {
    const { name } = network
    const nowMs = performance.now()
    const outage = this.#outages.get(name) ?? {
      sinceMs: nowMs,
      createdMs: nowMs,
      triedMs: -PAUSE_MS,
      problem: '',
    }
    const isUp = this.isUp(network)
    if (isUp) this.#outages.delete(name)
    else this.#outages.set(name, outage)
    if (isUp ? this.#current.has(name) : nowMs - outage.triedMs < PAUSE_MS) return
    try {
      const socket = this.#exchange.linkOf(network)
      await socket.listen()
      if (!isUp && nowMs - outage.createdMs > SILENT_MS) {
        outage.createdMs = nowMs
        await this.#containers.remove(name, signal)
      }
      await this.#containers.keep(network, socket.folder, signal)
      this.#current.add(name)
      outage.problem = 'its container does not answer'
    } catch (error) {
      outage.problem = messageOf(error)
    }
    outage.triedMs = performance.now()
  }

  /** Removes the container of a link. @throws DockerError */
  async remove(network: HeldNetwork, signal: AbortSignal): Promise<void> {
    await this.#containers.remove(network.name, signal)
    this.#outages.delete(network.name)
  }
}
