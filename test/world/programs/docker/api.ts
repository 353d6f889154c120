import { createServer, type IncomingMessage, type OutgoingHttpHeaders, type Server } from 'node:http'
import type { Duplex, Writable } from 'node:stream'
import { text } from 'node:stream/consumers'
import type { Engine } from './engine.ts'
import { isEmpty, Refusal } from './requests.ts'

/** A request to the engine. `Body` is what its route expects. */
export interface Call<Body = object> {
  readonly engine: Engine
  /** What stands for `:id` in the path. */
  readonly id: string
  readonly query: Readonly<Record<string, string | undefined>>
  readonly body: Body
  /** A body that is no JSON is still unread. */
  readonly request: IncomingMessage
  /** The connection, if the client has asked to take it over. */
  readonly hijacked: Duplex | null
  /** Sends the head of the answer, and returns the stream for its body. The route ends that stream. */
  stream(headers?: OutgoingHttpHeaders): Writable
}

/**
 * Handlers by `METHOD /path?parameter&parameter`, which names all parameters that the route implements. The result of a handler is
 * sent as JSON, unless it has begun a stream.
 */
export type Routes = Readonly<Record<string, (call: Call<never>) => unknown>>

type Streams = Pick<Call, 'request' | 'hijacked' | 'stream'>
type SendHead = (status: number, headers: OutgoingHttpHeaders) => Writable

interface Route {
  readonly pattern: RegExp
  readonly parameters: readonly string[]
  readonly handle: Routes[string]
}

/** The Engine API of one daemon. */
export interface Api {
  readonly server: Server
  /** Answers a request for a route that neither reads nor writes a stream. `sent` and the second result are JSON or empty. */
  call(method: string, url: string, sent: string): Promise<readonly [status: number, text: string]>
}

/** Each request waits for `admit`, which gets its method and path, and may throw a Refusal. */
export function apiOf(engine: Engine, table: Routes, admit: (line: string) => Promise<void>): Api {
  const { world } = engine.host
  const routes = Object.entries(table).map(([key, handle]): Route => {
    const [line = '', parameters = ''] = key.split('?')
    const pattern = new RegExp(`^${line.replace(':id', '(.+)')}$`)
    return { pattern, parameters: parameters.split('&'), handle }
  })

  async function dispatch(method: string, url: string, sent: string, streams: Streams): Promise<unknown> {
    const { pathname, searchParams } = new URL(url, 'http://engine')
    const line = `${method} ${decodeURIComponent(pathname).replace(/^\/v[\d.]+/, '')}`
    const body = JSON.parse(sent || '{}')
    const route = routes.find(({ pattern }) => pattern.test(line)) ?? world.refuse(`${line} of Docker`)
    // dockerode repeats the fields of a body in the query.
    for (const [name, value] of searchParams)
      if (!route.parameters.includes(name) && !(name in body) && !isEmpty(value) && value !== 'false')
        world.refuse(`the parameter ${name} of ${line}`)
    await admit(line)
    const id = route.pattern.exec(line)?.[1] ?? ''
    return route.handle({
      engine,
      id,
      query: Object.fromEntries(searchParams),
      body: body as never,
      ...streams,
    })
  }

  async function call(method: string, url: string, sent: string): ReturnType<Api['call']> {
    const stream = (): never => world.refuse(`${url} of Docker without HTTP: add it to hand-over.ts`)
    try {
      const result = await dispatch(method, url, sent, { request: null as never, hijacked: null, stream })
      return result === undefined ? [204, ''] : [200, JSON.stringify(result)]
    } catch (error) {
      const { status, message } = Refusal.from(error)
      return [status, JSON.stringify({ message })]
    }
  }

  async function answer(request: IncomingMessage, hijacked: Duplex | null, send: SendHead): Promise<void> {
    let opened: Writable | undefined
    const stream = (headers = {}): Writable => (opened ??= send(hijacked === null ? 200 : 101, headers))
    const json = (status: number, value: unknown): unknown =>
      send(status, { 'content-type': 'application/json' }).end(JSON.stringify(value))
    try {
      const { method = '', url = '', headers } = request
      const sent = headers['content-type'] === 'application/json' ? await text(request).catch(() => null) : ''
      if (sent === null) throw new Refusal(400, 'unexpected EOF')
      const result = await dispatch(method, url, sent, { request, hijacked, stream })
      if (opened === undefined) json(result === undefined ? 204 : 200, result)
    } catch (error) {
      const { status, message } = Refusal.from(error)
      if (opened === undefined) json(status, { message })
      else opened.end(`${JSON.stringify({ errorDetail: { message }, error: message })}\r\n`)
    }
  }

  const server = createServer((request, response) => {
    answer(request, null, (status, headers) => {
      response.writeHead(status, headers).flushHeaders()
      return response.on('error', () => {})
    }).catch((error) => world.fail(error))
  }).on('upgrade', (request: IncomingMessage, socket: Duplex, head: Buffer) => {
    if (head.length > 0) socket.unshift(head)
    socket.on('error', () => {})
    answer(request, socket, (status) => {
      const connection = status === 101 ? 'Upgrade\r\nUpgrade: tcp' : 'close'
      socket.write(`HTTP/1.1 ${status} -\r\nConnection: ${connection}\r\n\r\n`)
      return socket
    }).catch((error) => world.fail(error))
  })
  return { server, call }
}
