import { createServer, type Server, type Socket } from 'node:net'
import type { Logger } from 'pino'
import type { Timer, Timers } from '../../runtime/clock.ts'
import { resetStream } from '../../runtime/reset.ts'
import { KEEP_ALIVE } from './connector.ts'
import { ReachError } from './errors.ts'
import type { HostBridges } from './host-bridges.ts'
import type { ReachMetrics } from './metrics.ts'
import type { CarriedTraffic } from './traffic.ts'

/** What is behind a local address. */
export interface ClientHandler {
  /** The name of the service to which the address leads. */
  readonly service: string
  /** Takes the connection of a client, which is paused. It must join it to an upstream, or end it. */
  receive(client: Socket): void
}

/** Answers within seconds whether the container at an address may connect to a service. Never rejects. */
export type ContainerCheck = (address: string, service: string) => Promise<boolean>

/** A local address at which the agent cannot listen. */
export interface ListenProblem {
  /** Who has asked for it. */
  readonly user: string
  /** `ip:port` */
  readonly address: string
  /** Such as `EADDRINUSE`, or `EADDRNOTAVAIL` if the local route is missing. `LIMIT`: there are too many listeners. */
  readonly code: string
}

interface ListenersCollaborators {
  /** Lowers {@link LISTENERS_MAX}. */
  readonly listenersMax?: number
  readonly traffic: CarriedTraffic
  readonly bridges: Pick<HostBridges, 'originOf'>
  readonly admitsContainer: ContainerCheck
  readonly clock: Timers
  readonly metrics: ReachMetrics
  readonly log: Logger
}

interface Listener {
  handler: ClientHandler
  server: Server | null
  problem: string | null
}

/** For each user of the listeners. Each takes a descriptor. */
export const LISTENERS_MAX = 6_000
const RETRY_MS = 2_000

/** The local addresses at which this agent listens. It admits only this host, and those containers in its bridges that pass the check. */
export class LocalListeners {
  /** Most listeners of one user. */
  readonly max: number
  readonly #with: ListenersCollaborators
  /** By user, then by address. */
  readonly #all = new Map<string, Map<string, Listener>>()
  #retry: Timer | null = null

  constructor(collaborators: ListenersCollaborators) {
    this.#with = collaborators
    this.max = Math.min(LISTENERS_MAX, collaborators.listenersMax ?? LISTENERS_MAX)
    collaborators.metrics.listeners = () => {
      const failed = this.problems().length
      return { open: this.#all.values().reduce((sum, { size }) => sum + size, -failed), failed }
    }
  }

  /** Listens at these addresses (`ip:port`) from now on, and no longer at the others of this user. Open connections stay. */
  set(user: string, wanted: ReadonlyMap<string, ClientHandler>): void {
    const own = this.#all.getOrInsertComputed(user, () => new Map())
    for (const [address, { server }] of own) {
      if (wanted.has(address)) continue
      server?.close()
      own.delete(address)
    }
    for (const [address, handler] of wanted)
      own.getOrInsertComputed(address, () => ({ handler, server: null, problem: null })).handler = handler
    this.#open(own, false)
  }

  /** Whether a client that connects to this address reaches this user. */
  isListening(user: string, address: string): boolean {
    return this.#all.get(user)?.get(address)?.server?.listening === true
  }

  /** The names of the services to which an open listener leads. */
  services(): readonly string[] {
    const open = this.#all.values().flatMap((own) => own.values().filter(({ server }) => server?.listening))
    return [...new Set(open.map(({ handler }) => handler.service))]
  }

  /** The addresses at which it cannot listen. It tries them again every two seconds. */
  problems(): readonly ListenProblem[] {
    return [...this.#all].flatMap(([user, own]) =>
      [...own].flatMap(([address, { problem }]) =>
        problem === null ? [] : { user, address, code: problem },
      ),
    )
  }

  /** Closes all listeners. */
  stop(): void {
    for (const user of this.#all.keys()) this.set(user, new Map())
    this.#retry?.cancel()
    this.#retry = null
  }

  #open(own: ReadonlyMap<string, Listener>, again: boolean): void {
    let room = this.max
    for (const { server } of own.values()) if (server !== null) room--
    for (const [address, listener] of own) {
      if (listener.server !== null || (listener.problem !== null && !again)) continue
      if (room-- > 0) this.#listen(address, listener)
      else this.#failed(listener, 'LIMIT')
    }
  }

  #listen(address: string, listener: Listener): void {
    const [host, port] = address.split(':')
    const options = { allowHalfOpen: true, pauseOnConnect: true, noDelay: true, ...KEEP_ALIVE }
    const server = createServer(options, (client) => void this.#accept(client, listener))
    listener.server = server
    server.on('error', ({ code = 'unknown' }: NodeJS.ErrnoException) => {
      // A listener that is open reports here that it could not accept one connection.
      if (server.listening) return
      if (listener.problem === null)
        this.#with.log.debug({ address, code }, 'cannot listen at a local address')
      this.#failed(listener, code)
    })
    server.listen({ host, port: Number(port), backlog: 4096 }, () => {
      listener.problem = null
    })
  }

  #failed(listener: Listener, code: string): void {
    listener.server = null
    listener.problem = code
    this.#retry ??= this.#with.clock.after(RETRY_MS, () => {
      this.#retry = null
      for (const own of this.#all.values()) this.#open(own, true)
    })
  }

  async #accept(client: Socket, listener: Listener): Promise<void> {
    const { traffic, bridges, metrics } = this.#with
    // Until the client is joined to an upstream, the close that follows an error says enough.
    client.on('error', () => {})
    try {
      const from = client.remoteAddress ?? ''
      const origin = from.startsWith('127.') || from === client.localAddress ? 'host' : bridges.originOf(from)
      // With a local route the host also answers a neighbour that sends the range to it.
      if (origin === null) throw new ReachError('RCH_FORBIDDEN', 'the client is not on this host')
      if (origin === 'container') await this.#checkContainer(client, from, listener)
      traffic.admit(client)
    } catch (error) {
      metrics.failed('caller', error)
      resetStream(client)
      return
    }
    listener.handler.receive(client)
  }

  /** @throws ReachError if the container is not admitted, or if its connection or the listener has ended during the check */
  async #checkContainer(client: Socket, from: string, listener: Listener): Promise<void> {
    const { service } = listener.handler
    if (!(await this.#with.admitsContainer(from, service)))
      throw new ReachError('RCH_FORBIDDEN', 'the container is not admitted')
    if (client.destroyed || !listener.server?.listening || listener.handler.service !== service)
      throw new ReachError('RCH_UNKNOWN', 'the connection or its listener has ended')
  }
}
