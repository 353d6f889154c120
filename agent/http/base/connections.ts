import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { FastifyInstance, FastifyReply } from 'fastify'
import { isBodyStreamed } from './body.ts'
import { badRequest } from './errors.ts'

/** Connection errors that are answered with another status than 400. */
const CONNECTION_ERRORS: Readonly<Record<string, string>> = {
  ERR_HTTP_REQUEST_TIMEOUT: '408 Request Timeout',
  HPE_HEADER_OVERFLOW: '431 Request Header Fields Too Large',
}

/** How long a client has to read an error and close its end. */
const GOODBYE_MS = 1000

interface Pending {
  readonly request: IncomingMessage
  readonly response: ServerResponse
}

/** Answers what reaches a connection but no route: errors, and requests that Node would refuse without a text. */
export class HttpConnections {
  /** The request each connection is busy with. */
  readonly #pending = new WeakMap<Socket, Pending>()
  /** The answers that wait behind another one. */
  readonly #queued = new WeakMap<Socket, Set<ServerResponse>>()
  readonly #ending = new WeakSet<Socket>()

  /** Follows the requests of a server. Call it once, before the server listens. */
  follow(server: Server): void {
    server.on('request', (request, response) => this.#began(request, response))
    // RFC 9110 §10.1.1: an expectation other than 100-continue may be ignored; Node's own 417 has no text.
    server.on('checkExpectation', (request, response) => server.emit('request', request, response))
    // CONNECT makes no sense here. Without this, Node would close the connection with no answer.
    server.on('connect', (_request, socket) => this.#refuseTunnel(socket as Socket))
  }

  #began(request: IncomingMessage, response: ServerResponse): void {
    this.#pending.set(request.socket, { request, response })
    if (response.socket !== null) return
    const queued = this.#queued.get(request.socket) ?? new Set()
    this.#queued.set(request.socket, queued.add(response))
    response.once('socket', () => queued.delete(response))
  }

  /** Node has taken all its listeners off this socket. An error without a listener would end the agent. */
  #refuseTunnel(socket: Socket): void {
    socket.on('error', () => socket.destroy()).on('end', () => socket.destroySoon())
    socket.once('close', () => {
      for (const response of this.#queued.get(socket) ?? []) response.destroy()
    })
    this.failed(new Error('CONNECT'), socket.resume())
  }

  /**
   * Answers a malformed or late request and closes the connection. If a complete request came before it on the connection, that
   * one is answered and this one is not: the client would take the error for the answer to the first.
   */
  failed(error: Error & { code?: string }, socket: Socket): void {
    if (error.code === 'ECONNRESET' || socket.destroyed || !socket.writable) {
      socket.destroy()
      return
    }
    if (this.#ending.has(socket)) return
    const pending = this.#pending.get(socket)
    if (error.code === 'ERR_HTTP_REQUEST_TIMEOUT' && pending && isBodyStreamed(pending.request)) return
    if (pending?.request.complete === true && !pending.response.writableEnded) {
      this.#ending.add(socket)
      pending.response.once('finish', () => socket.destroySoon())
      return
    }
    // An answer is being sent, and the client would read an error in the middle of it as a part of it.
    if (pending?.response.headersSent === true && !pending.response.writableEnded) {
      socket.destroy()
      return
    }
    const status = CONNECTION_ERRORS[error.code ?? ''] ?? '400 Bad Request'
    const body = `${status.slice(4)}\n`
    socket.end(
      `HTTP/1.1 ${status}\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: ${body.length}\r\nConnection: close\r\n\r\n${body}`,
      () => setTimeout(() => socket.destroy(), GOODBYE_MS).unref(),
    )
  }
}

/**
 * Holds a pipelined write until the write before it is answered (RFC 9112 §9.3.2). Writes under way can overtake each other:
 * etcd keeps no order, and the leader may send one back to have its rights checked again.
 */
export function keepWritesInOrder(app: FastifyInstance): void {
  const lastWrites = new WeakMap<Socket, ServerResponse>()
  app.addHook('onRequest', ({ method, socket }, { raw }, done) => {
    if (method === 'GET') return done()
    const before = lastWrites.get(socket)
    lastWrites.set(socket, raw)
    if (raw.socket !== null) done()
    else if (before?.writableEnded === false) raw.once('socket', () => setImmediate(done))
    else setImmediate(done)
  })
}

/** Refuses a request of HTTP/1.1 that names no host (RFC 9112 §3.2) and ends its connection. @throws HttpError 400. */
export function requireHost({ headers, httpVersion }: IncomingMessage, reply: FastifyReply): void {
  if (headers.host !== undefined || httpVersion === '1.0') return
  reply.header('connection', 'close')
  throw badRequest('missing required Host header')
}
