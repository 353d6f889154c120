import { Agent, type IncomingHttpHeaders, type IncomingMessage, request as open } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { msOf, type TransportConfig } from './configuration.ts'
import { answer, type Request, type Response, refuse } from './exchange.ts'

const REPLAYABLE = ['GET', 'HEAD', 'OPTIONS', 'TRACE']
const CLIENT_HAS_GONE = 499
const PROBE_MS = 30_000

/** The connections of a `serversTransport`, as Go's HTTP client keeps them. */
export class Transport {
  readonly #agent: Agent
  readonly #dialMs: number

  constructor({ maxIdleConnsPerHost = 2, forwardingTimeouts }: TransportConfig = {}) {
    this.#dialMs = msOf(forwardingTimeouts?.dialTimeout, '30s')
    this.#agent = new Agent({
      keepAlive: true,
      keepAliveMsecs: PROBE_MS,
      maxFreeSockets: maxIdleConnsPerHost,
      timeout: msOf(forwardingTimeouts?.idleConnTimeout, '90s'),
    })
  }

  /** Sends a request to a server. If that gives no answer, the response is that of Traefik, and has `isUnsent`. */
  async send(server: URL, request: Request): Promise<Response> {
    if (server.protocol !== 'http:') refuse(`the server ${server}`)
    const { method, path, query, headers, body, signal } = request
    let isUnsent = true
    for (;;) {
      const sent = open(server, { method, path: path + query, headers, agent: this.#agent, signal })
      const dial = setTimeout(() => sent.destroy(new DOMException('', 'TimeoutError')), this.#dialMs)
      const connected = (): void => {
        isUnsent = false
        clearTimeout(dial)
      }
      sent.on('socket', (socket) => (socket.connecting ? socket.once('connect', connected) : connected()))
      let message: IncomingMessage | undefined
      try {
        message = await new Promise<IncomingMessage>((resolve, reject) =>
          sent.on('response', resolve).on('error', reject).end(body),
        )
        return { status: message.statusCode ?? 0, headers: endToEnd(message), body: await buffer(message) }
      } catch (error) {
        clearTimeout(dial)
        if (signal.aborted) return { ...answer(CLIENT_HAS_GONE), isUnsent }
        // Go takes the end of a kept connection for a mishap, and sends a harmless request again.
        if (sent.reusedSocket && message === undefined && REPLAYABLE.includes(method) && body.length === 0)
          continue
        return { ...answer((error as Error).name === 'TimeoutError' ? 504 : 502), isUnsent }
      }
    }
  }
}

/** Returns the headers of a message without those that concern its connection. */
export function endToEnd({ headers }: IncomingMessage): IncomingHttpHeaders {
  if (headers.upgrade !== undefined) refuse(`an upgrade to ${headers.upgrade}`)
  const { connection: _, 'keep-alive': __, 'transfer-encoding': ___, ...others } = headers
  return others
}
