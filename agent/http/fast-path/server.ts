import { STATUS_CODES } from 'node:http'
import type { Socket } from 'node:net'
import type { FastifyInstance } from 'fastify'
import { clientAddress } from '../../process/client-address.ts'
import { RightsChanged } from '../../security/access/errors.ts'
import type { OpenConnections } from '../base/connection-limit.ts'
import { answerFor } from '../base/error-answers.ts'
import { ClientGoneError } from '../base/errors.ts'
import { textKey } from '../base/raw-path.ts'
import type { RequestCounts } from '../base/request-counts.ts'
import type { HttpContext } from '../collaborators.ts'
import { type FastPathClient, FastPathConnection, type FastPathHost } from './connection.ts'
import { answerKey, type KeyAnswer } from './keys.ts'
import type { PlainRequest } from './request.ts'

interface Options {
  readonly checkIntervalMs: number
  readonly keepAliveTimeoutMs: number
}

interface Collaborators {
  readonly context: HttpContext
  readonly connections: OpenConnections
  readonly counts: RequestCounts
}

const ROUTE = '/v1/kv/*'

/**
 * Answers plain reads and writes of one key on the bare socket, because the objects and streams of Node and fastify cost more than
 * such a request itself. The answers are those of the general server; `test/agent/http/fast-path` compares them.
 */
export function installFastPath(app: FastifyInstance, options: Options, collaborators: Collaborators): void {
  const { server } = app
  // The first listener is Node's own, which gives a socket its parser.
  const parse = server.listeners('connection')[0] as (socket: Socket) => void
  const fast = new FastPathServer(options, collaborators, parse.bind(server))
  server.off('connection', parse).prependListener('connection', (socket) => fast.add(socket))
  collaborators.context.parking.closing.addEventListener('abort', () => fast.close())
}

class FastPathServer implements FastPathHost {
  isClosing = false
  readonly #options: Options
  readonly #with: Collaborators
  readonly #parse: (socket: Socket) => void
  readonly #connections = new Map<Socket, FastPathConnection>()
  #timer: NodeJS.Timeout | undefined
  #shared = { second: 0, lines: '' }

  constructor(options: Options, collaborators: Collaborators, parse: (socket: Socket) => void) {
    this.#options = options
    this.#with = collaborators
    this.#parse = parse
  }

  add(socket: Socket): void {
    if (this.isClosing) {
      this.#parse(socket)
      return
    }
    this.#connections.set(socket, new FastPathConnection(socket, this))
    socket.once('close', () => this.#connections.delete(socket))
    const { checkIntervalMs, keepAliveTimeoutMs } = this.#options
    this.#timer ??= setInterval(() => {
      for (const connection of this.#connections.values()) connection.age(checkIntervalMs, keepAliveTimeoutMs)
    }, checkIntervalMs).unref()
  }

  general(socket: Socket): void {
    this.#connections.delete(socket)
    if (!socket.destroyed) this.#parse(socket)
  }

  close(): void {
    this.isClosing = true
    this.#shared.second = 0
    clearInterval(this.#timer)
    for (const connection of this.#connections.values()) connection.close()
  }

  async answer(request: PlainRequest, body: Buffer, client: FastPathClient): Promise<string | null> {
    const { context, connections, counts } = this.#with
    const { socket } = client
    if (connections.isSurplus(socket)) return null
    const caller = context.access.identify(request.secret, socket)
    const from = clientAddress(socket)
    if (context.requestLimits.take(caller, from) > 0) return null
    connections.began(socket)
    let answer: KeyAnswer | null
    try {
      answer = await answerKey(context, request, body, client, { caller, from })
    } catch (error) {
      answer =
        error instanceof ClientGoneError || error instanceof RightsChanged
          ? null
          : this.#failure(request, error)
    }
    connections.answered(socket)
    if (answer === null) {
      // The general server counts it again.
      if (socket.writable) context.requestLimits.giveBack(caller, from)
      return null
    }
    const { status, headers, body: text } = answer
    counts.add(ROUTE, request.method, status)
    const policy = caller.kind === 'open' ? 'allow' : 'deny'
    const own = `x-consul-default-acl-policy: ${policy}\r\n${headers}content-length: ${text.length}\r\n`
    return `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${own}${this.#sharedLines()}${text}`
  }

  #failure({ method }: PlainRequest, error: unknown): KeyAnswer {
    const { status, text, code } = answerFor(error)
    if (code === 'HTTP_INTERNAL')
      this.#with.context.log.error({ err: error, route: ROUTE, method }, 'request failed')
    return { status, headers: 'content-type: text/plain; charset=utf-8\r\n', body: textKey(text) }
  }

  /** The headers that all answers of one second have, and the empty line after them. */
  #sharedLines(): string {
    const second = Math.floor(Date.now() / 1000)
    if (second === this.#shared.second) return this.#shared.lines
    const idleSeconds = Math.floor(this.#options.keepAliveTimeoutMs / 1000)
    const lines = [
      'x-content-type-options: nosniff',
      'cross-origin-resource-policy: same-origin',
      `Date: ${new Date().toUTCString()}`,
      ...(this.isClosing
        ? ['connection: close']
        : ['Connection: keep-alive', `Keep-Alive: timeout=${idleSeconds}`]),
      '\r\n',
    ].join('\r\n')
    this.#shared = { second, lines }
    return lines
  }
}
