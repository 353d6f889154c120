import { type Clock, systemClock } from '../../runtime/clock.ts'
import { messageOf } from '../../runtime/errors.ts'
import { overloadClause } from '../../runtime/overload.ts'
import { Patience } from '../../runtime/patience.ts'
import type { DockerEngine } from '../docker/engine/docker-engine.ts'
import { isTimeout } from '../docker/errors.ts'
import type { Exchange } from './exchange.ts'
import type { HeldNetwork } from './host-state.ts'
import { LinkContainers } from './link-containers.ts'

/** A link that has not answered for this long gets a new container, unless it is busy. */
const SILENT_MS = 20_000
/** A failed start causes events of the engine, which must not cause the next start at once. */
const PAUSE_MS = 1_000

interface Outage {
  readonly sinceMs: number
  readonly patience: Patience
  /** The engine has refused to run the link, so more time would not help. */
  isRefused: boolean
  triedMs: number
  problem: string
}

/** Keeps the links of this host running, and knows why one is down. */
export class LinkKeeper {
  readonly #containers: LinkContainers
  readonly #exchange: Pick<Exchange, 'linkOf'>
  readonly #clock: Pick<Clock, 'now'>
  /** By the name of the network. */
  readonly #outages = new Map<string, Outage>()
  /** The networks whose link is known to run this release. */
  readonly #current = new Set<string>()

  constructor(
    engine: Pick<DockerEngine, 'use'>,
    exchange: Pick<Exchange, 'linkOf'>,
    clock: Pick<Clock, 'now'> = systemClock,
  ) {
    this.#clock = clock
    this.#containers = new LinkContainers(engine)
    this.#exchange = exchange
  }

  isUp(network: HeldNetwork): boolean {
    return this.#exchange.linkOf(network).channel.isResponsive
  }

  /** Says why a link has been down for longer than a start takes; otherwise null. */
  problemOf(network: HeldNetwork): string | null {
    const outage = this.isUp(network) ? undefined : this.#outages.get(network.name)
    return outage !== undefined && this.#clock.now() - outage.sinceMs > SILENT_MS ? outage.problem : null
  }

  /** Tells whether a link is down although the engine has refused nothing. */
  isLate(network: HeldNetwork): boolean {
    return this.#outages.get(network.name)?.isRefused === false
  }

  /** Starts or replaces a link if it needs that. Call it regularly while the link is down. It never rejects. */
  async keep(network: HeldNetwork, signal: AbortSignal): Promise<void> {
    const { name } = network
    const nowMs = this.#clock.now()
    const outage = this.#outages.get(name) ?? {
      sinceMs: nowMs,
      patience: new Patience(SILENT_MS, this.#clock),
      isRefused: false,
      triedMs: -PAUSE_MS,
      problem: 'its container is being started',
    }
    const isUp = this.isUp(network)
    if (isUp) this.#outages.delete(name)
    else this.#outages.set(name, outage)
    if (isUp ? this.#current.has(name) : nowMs - outage.triedMs < PAUSE_MS) return
    try {
      const socket = this.#exchange.linkOf(network)
      await socket.listen()
      const isOver = !isUp && (await outage.patience.isOver(() => this.#containers.isBusy(name, signal)))
      // The link may have answered while the engine was asked.
      if (isOver && !this.isUp(network)) {
        await this.#containers.remove(name, signal)
        outage.patience.begin()
      }
      if (await this.#containers.keep(network, socket.folder, signal)) outage.patience.begin()
      this.#current.add(name)
      outage.problem = `its container does not answer${overloadClause()}`
      outage.isRefused = false
    } catch (error) {
      outage.problem = messageOf(error)
      outage.isRefused = !isTimeout(error)
      // The engine may start the container only now.
      if (isTimeout(error)) outage.patience.begin()
    }
    outage.triedMs = this.#clock.now()
  }

  /** Removes the container of a link. @throws DockerError */
  async remove(network: HeldNetwork, signal: AbortSignal): Promise<void> {
    await this.#containers.remove(network.name, signal)
    this.#outages.delete(network.name)
  }
}
