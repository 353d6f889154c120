import { createServer, type Server, type Socket } from 'node:net'
import type { Logger } from 'pino'
import type { Timer, Timers } from '../../runtime/clock.ts'
import { resetStream } from '../../runtime/reset.ts'
import { KEEP_ALIVE } from './connector.ts'
import { ReachError } from './errors.ts'
import type { HostBridges } from './host-bridges.ts'
import type { ReachMetrics } from './metrics.ts'
import type { CarriedTraffic } from './traffic.ts'

/** Takes the connection of a client, which is paused. The handler must join it to an upstream, or end it. */
export type ClientHandler = (client: Socket) => void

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
  readonly bridges: Pick<HostBridges, 'isHere'>
  readonly clock: Timers
  readonly metrics: ReachMetrics
  readonly log: Logger
}

interface Listener {
  receive: ClientHandler
  server: Server | null
  problem: string | null
}

/** For each user of the listeners. Each takes a descriptor. */
export const LISTENERS_MAX = 6_000
const RETRY_MS = 2_000

/** The local addresses at which this agent listens. It admits only this host and the containers in its bridges. */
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
    for (const [address, receive] of wanted)
      own.getOrInsertComputed(address, () => ({ receive, server: null, problem: null })).receive = receive
    this.#open(own, false)
  }

  /** Whether a client that connects to this address reaches this user. */
  isListening(user: string, address: string): boolean {
    return this.#all.get(user)?.get(address)?.server?.listening === true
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
    const server = createServer(options, (client) => this.#accept(client, listener))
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

  #accept(client: Socket, listener: Listener): void {
    const { traffic, bridges, metrics } = this.#with
    // Until the client is joined to an upstream, the close that follows an error says enough.
    client.on('error', () => {})
    try {
      const from = client.remoteAddress ?? ''
      // With a local route the host also answers a neighbour that sends the range to it.
      if (!from.startsWith('127.') && from !== client.localAddress && !bridges.isHere(from))
        throw new ReachError('RCH_FORBIDDEN', 'the client is not on this host')
      traffic.admit(client)
    } catch (error) {
      metrics.failed('caller', error)
      resetStream(client)
      return
    }
    listener.receive(client)
  }
}
