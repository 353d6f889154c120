import { hash } from 'node:crypto'
import { join } from 'node:path'
import type { Logger } from 'pino'
import type { LocalCatalog, ServiceInstance, Tunnel } from '../../../discovery/catalog/types.ts'
import { formatHostPort, type HostPort, isLoopback } from '../../../discovery/host-port.ts'
import { backoffMs } from '../../../runtime/backoff.ts'
import type { Timers } from '../../../runtime/clock.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { SerialQueue } from '../../../runtime/serial-queue.ts'
import { takesConnections } from '../../../runtime/takes-connections.ts'
import { wait } from '../../../runtime/wait.ts'
import type { Container } from '../../docker/engine/container.ts'
import { isBehindTraefik } from '../../docker/labels/labels.ts'
import type { ContainerFate, DockerSource } from '../../docker/source.ts'
import { CALLED_LABEL } from '../../traefik/targets/own-objects.ts'
import type { DirectPlaces } from '../../traefik/view/direct.ts'
import { ReachError } from '../errors.ts'
import { gateProject, reachWishes } from '../wishes.ts'
import { FoundAddresses } from './found-addresses.ts'
import { isConnectedTo } from './open-connections.ts'
import type { SecondAddresses } from './second-addresses.ts'

interface DirectRoutesCollaborators {
  readonly source: Pick<DockerSource, 'fates' | 'placeOf'>
  readonly local: Pick<LocalCatalog, 'record'>
  readonly addresses: () => Promise<Pick<SecondAddresses, 'choose' | 'add'>>
  readonly isStopping: () => boolean
  readonly clock: Timers
  readonly log: Logger
}

/** The way to one tunnelled port, in one run of its container. */
interface Route {
  readonly instance: string
  tunnel: Tunnel
  /** Null until the port has answered there. */
  place: HostPort | null
  readonly ended: AbortController
}

const PROBE_MS = 1000
const ATTEMPTS_MAX = 6
const RETRY = { firstMs: 1000, maxMs: 30_000 }
/** A request is logged when it ends, which may be after its container has gone. */
const FORMER_MAX = 1000

/**
 * Finds the addresses at which the Traefik of this host reaches the tunnelled containers of this host without the agent (ADR 104).
 * It does nothing until somebody asks for `current`. A port without such an address keeps its tunnel.
 */
export class DirectRoutes {
  readonly #with: DirectRoutesCollaborators
  readonly #routes = new Map<string, Route>()
  /** By each direct `ip:port` that was handed out, the `ip:port` of its tunnel. */
  readonly #tunnels = new Map<string, string>()
  /** Many containers start together at a boot, and should not compete with as many helper containers. */
  readonly #helpers = new SerialQueue()
  readonly #found: FoundAddresses
  #saved: Promise<void> = Promise.resolve()
  #inputs: readonly unknown[] = []
  #current: DirectPlaces | null = null

  constructor({ dataDir }: { readonly dataDir: string }, collaborators: DirectRoutesCollaborators) {
    this.#with = collaborators
    this.#found = new FoundAddresses(join(dataDir, 'direct-routes.json'))
  }

  async start(): Promise<void> {}

  async stop(): Promise<void> {
    for (const { ended } of this.#routes.values()) ended.abort()
    await Promise.all([this.#helpers.idle, this.#saved])
  }

  /** Returns the addresses that are known to work; null if there are none. It is cheap while nothing changes. */
  current(): DirectPlaces | null {
    const { source, local, isStopping } = this.#with
    const inputs = [source.fates(), local.record().services]
    // An agent that stops sees its own instances leave, and its last answer is the one that Traefik keeps.
    if (!isStopping() && inputs.some((each, at) => each !== this.#inputs[at])) {
      this.#inputs = inputs
      this.#follow()
    }
    return this.#current
  }

  /** Returns the `ip:port` of the tunnel for which a direct `ip:port` stands or stood. */
  tunnelOf(server: string): string | undefined {
    return this.#tunnels.get(server)
  }

  /** Tells whether a program of this host has a direct connection to an instance. */
  isInUse(instance: string): boolean {
    const places = [...this.#routes.values()].flatMap(
      (each) => (each.instance === instance && each.place) || [],
    )
    return places.length > 0 && isConnectedTo(places)
  }

  #follow(): void {
    const { source, local } = this.#with
    const { services } = local.record()
    const present = new Set<string>()
    for (const { instance, translation } of source.fates()) {
      const { container, status } = translation
      const service = services.get(instance ?? '')
      if (service === undefined || !isUp(container) || !mayBeDirect(service, container)) continue
      for (const tunnel of service.tunnels ?? []) {
        const fromHost = source.placeOf(service.id, tunnel.containerPort)
        const inside = fromHost && placeInNetwork(container, tunnel.containerPort, fromHost)
        if (inside === null) continue
        const key = JSON.stringify([service.id, container.id, container.startedAt, inside])
        const known = this.#routes.get(key)
        present.add(key)
        if (known !== undefined) known.tunnel = tunnel
        else if (status === 'passing') this.#begin(key, { instance: service.id, tunnel }, container, inside)
      }
    }
    for (const [key, { ended }] of this.#routes) {
      if (present.has(key)) continue
      ended.abort()
      this.#routes.delete(key)
    }
    this.#publish()
  }

  /** A route that an earlier run of the agent has found is in use at once, and ends if the search fails now. */
  #begin(key: string, of: Pick<Route, 'instance' | 'tunnel'>, container: Container, inside: HostPort): void {
    const inherited = this.#found.take(key)
    const place = inherited === null ? null : { host: inherited, port: inside.port }
    const route: Route = { ...of, place, ended: new AbortController() }
    const { signal } = route.ended
    this.#routes.set(key, route)
    this.#find(inside, signal).then(
      (found) => this.#settle(route, found),
      (error: unknown) => {
        if (signal.aborted) return
        this.#settle(route, null)
        this.#with.log.info(
          { container: container.name, port: of.tunnel.containerPort },
          `Traefik reaches this container only through the agent: ${messageOf(error)}`,
        )
      },
    )
  }

  #settle(route: Route, place: HostPort | null): void {
    if (route.place?.host === place?.host) return
    route.place = place
    this.#publish()
    const found = [...this.#routes].flatMap(([key, each]) =>
      each.place ? [[key, each.place.host] as const] : [],
    )
    this.#saved = this.#found
      .save(found)
      .catch((error: unknown) => this.#with.log.debug({ err: error }, 'the direct routes could not be saved'))
  }

  /** Returns a port at the second address of its container, once it answers there. An earlier run of the agent may have added that address. */
  async #find(inside: HostPort, signal: AbortSignal): Promise<HostPort> {
    const { source, clock } = this.#with
    const addresses = await this.#with.addresses()
    let isAdded = false
    for (let attempt = 1; ; attempt++) {
      try {
        const second = await addresses.choose(inside.host, () => runningIn(source.fates()), signal)
        const place = { host: second.address, port: inside.port }
        if (await takesConnections(place, PROBE_MS)) return place
        if (!isAdded) await this.#helpers.run(() => addresses.add(second, signal))
        isAdded = true
        if (await takesConnections(place, 2 * PROBE_MS)) return place
        throw new Error(`nothing listens at its second address ${formatHostPort(place)}`)
      } catch (error) {
        if (error instanceof ReachError || attempt === ATTEMPTS_MAX) throw error
      }
      await wait({ clock, signal }, backoffMs(RETRY, attempt - 1))
    }
  }

  #publish(): void {
    const places = new Map<string, string>()
    for (const { tunnel, place } of this.#routes.values()) {
      if (place === null) continue
      const direct = formatHostPort(place)
      for (const port of [tunnel.port, tunnel.retryPort ?? tunnel.port])
        places.set(`${tunnel.address}:${port}`, direct)
      this.#tunnels.delete(direct)
      this.#tunnels.set(direct, `${tunnel.address}:${tunnel.port}`)
    }
    const surplus = Math.max(0, this.#tunnels.size - this.#routes.size - FORMER_MAX)
    for (const former of this.#tunnels.keys().take(surplus)) this.#tunnels.delete(former)
    this.#current =
      places.size === 0 ? null : { tag: hash('sha256', JSON.stringify([...places])), value: places }
  }
}

/** The gate and the limits of a service work only on connections that the agent carries. */
function mayBeDirect(service: ServiceInstance, { labels }: Container): boolean {
  if (service.tunnels === undefined || gateProject(service) !== undefined) return false
  const { connectionsMax, bytesPerSecond } = reachWishes(service)
  const hasVisitors = isBehindTraefik(labels) || service.labels?.[CALLED_LABEL] !== undefined
  return hasVisitors && connectionsMax === null && bytesPerSecond === null
}

/**
 * Returns a port at the address that Docker has given its container; null if the program would see another client address there. It sees
 * the gateway of its network for a port that is published on loopback, but the host for one that is published to others.
 */
function placeInNetwork(
  { networks, bindings }: Container,
  port: number,
  fromHost: HostPort,
): HostPort | null {
  if (!bindings.some((each) => each.port === port && each.protocol === 'tcp')) return fromHost
  const [only, ...others] = networks
  return only && others.length === 0 && isLoopback(fromHost.host) ? { host: only.ipv4, port } : null
}

function isUp({ state }: Container): boolean {
  return state === 'running' || state === 'paused'
}

function runningIn(fates: readonly ContainerFate[]): readonly Container[] {
  return fates.map(({ translation }) => translation.container).filter(isUp)
}
