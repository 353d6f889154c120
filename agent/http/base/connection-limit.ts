import type { ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { FastifyInstance } from 'fastify'
import type { Logger } from 'pino'
import type { Counter, Registry } from 'prom-client'
import { MetricGroup } from '../../../runtime/metrics.ts'
import { HTTP_CLIENTS_MAX, RAISE_OPEN_FILES } from '../../process/descriptors.ts'
import { HttpError } from './errors.ts'
import { onEveryRequest } from './request-hook.ts'

interface ConnectionLimitOptions {
  /** Most open connections. */
  readonly connectionsMax: number
  /** A connection without a request for this long may be closed to make room. The next request of another may be on its way. */
  readonly idleMsMin: number
}

interface ConnectionLimitCollaborators {
  readonly log: Logger
  readonly metrics: Registry
}

/** One of so many places is kept for connections that only get to read why they are refused. */
const REFUSALS = 8
const TELL_MS = 60_000

/**
 * Bounds the open connections of the server. When there is no room for a new one, the one that has been idle the longest is
 * closed: its client opens another when it needs it. If all are busy, the first request of the new one is answered with 503.
 */
export function limitConnections(
  app: FastifyInstance,
  options: ConnectionLimitOptions,
  collaborators: ConnectionLimitCollaborators,
): OpenConnections {
  const connections = new OpenConnections(options, collaborators)
  app.server.on('connection', (socket) => connections.add(socket))
  onEveryRequest(app, ({ raw }, reply) => {
    if (connections.admits(raw.socket, reply.raw)) return
    reply.header('connection', 'close').header('retry-after', '1')
    throw new HttpError('HTTP_UNAVAILABLE', 503, 'Too many HTTP connections to this node are busy')
  })
  return connections
}

/** Knows which connections are busy, and for how long the others have been idle. */
export class OpenConnections {
  readonly #options: ConnectionLimitOptions
  readonly #log: Logger
  readonly #closed: Counter<'reason'>
  readonly #open = new Set<Socket>()
  /** Since when connections without a request have been idle, the longest first. */
  readonly #idle = new Map<Socket, number>()
  /** How many requests of a connection are under way: a client may send the next before it has the answer. */
  readonly #requests = new WeakMap<Socket, number>()
  /** Connections that found no room. */
  readonly #surplus = new WeakSet<Socket>()
  #toldAt = Number.NEGATIVE_INFINITY

  constructor(options: ConnectionLimitOptions, { log, metrics }: ConnectionLimitCollaborators) {
    this.#options = options
    this.#log = log
    const http = new MetricGroup(metrics, 'constellation_http_')
    http.readGauge('connections', 'Open HTTP connections.', () => this.#open.size)
    http.gauge('connections_max', 'Most HTTP connections that may be open.').set(options.connectionsMax)
    this.#closed = http.counter(
      'connections_closed_total',
      'HTTP connections closed because there were too many: idle ones that made room, and those refused.',
      ['reason'],
    )
  }

  add(socket: Socket): void {
    this.#open.add(socket)
    socket.once('close', () => this.#forget(socket))
    if (!this.#hasRoom()) {
      this.#surplus.add(socket)
      if (this.#open.size > this.#options.connectionsMax) this.#closeOne(socket)
    }
    if (this.#open.has(socket)) this.#idle.set(socket, performance.now())
  }

  /** Closes a connection that has had no answer or is idle only for a moment; the new one if all others are busy. */
  #closeOne(newest: Socket): void {
    const [longest = newest] = this.#idle.keys()
    this.#refused()
    this.#close(longest)
  }

  /** Whether this request may be answered. Its connection is busy until `response` closes. */
  admits(socket: Socket, response: ServerResponse): boolean {
    // Without a connection it comes from a test.
    if (!this.#open.has(socket)) return true
    this.began(socket)
    response.on('close', () => this.answered(socket))
    if (!this.#surplus.has(socket)) return true
    if (this.#hasRoom()) return this.#surplus.delete(socket)
    this.#refused()
    return false
  }

  /** Whether this connection found no room when it was opened. */
  isSurplus(socket: Socket): boolean {
    return this.#surplus.has(socket)
  }

  /** The connection is busy with one more request. */
  began(socket: Socket): void {
    this.#idle.delete(socket)
    this.#requests.set(socket, (this.#requests.get(socket) ?? 0) + 1)
  }

  /** The connection is busy with one request less. */
  answered(socket: Socket): void {
    const left = (this.#requests.get(socket) ?? 1) - 1
    this.#requests.set(socket, left)
    if (left === 0 && this.#open.has(socket)) this.#idle.set(socket, performance.now())
  }

  /** Whether there is room for the newest connection, if necessary that of the one that has been idle the longest. */
  #hasRoom(): boolean {
    const { connectionsMax, idleMsMin } = this.#options
    if (this.#open.size <= connectionsMax - Math.ceil(connectionsMax / REFUSALS)) return true
    const [longest] = this.#idle
    if (longest === undefined || performance.now() - longest[1] < idleMsMin) return false
    this.#closed.inc({ reason: 'idle' })
    this.#close(longest[0])
    return true
  }

  #close(socket: Socket): void {
    // Its `close` event comes too late for the connections that arrive together.
    this.#forget(socket)
    socket.destroy()
  }

  #forget(socket: Socket): void {
    this.#open.delete(socket)
    this.#idle.delete(socket)
  }

  #refused(): void {
    this.#closed.inc({ reason: 'refused' })
    const now = performance.now()
    if (now - this.#toldAt < TELL_MS) return
    this.#toldAt = now
    const { connectionsMax } = this.#options
    this.#log.warn(
      { connectionsMax },
      `HTTP connections are refused, because all are busy. For more, up to ${HTTP_CLIENTS_MAX}, ${RAISE_OPEN_FILES}`,
    )
  }
}
