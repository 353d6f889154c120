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

type SendHead = (status: number, headers: OutgoingHttpHeaders) => Writable

interface Route {
  readonly pattern: RegExp
  readonly parameters: readonly string[]
  readonly handle: Routes[string]
}

/** Makes the server of the Engine API. Each request waits for `admit`, which gets its method and path, and may throw a Refusal. */
export function apiServer(engine: Engine, table: Routes, admit: (line: string) => Promise<void>): Server {
  const { world } = engine.host
  const routes = Object.entries(table).map(([key, handle]): Route => {
    const [line = '', parameters = ''] = key.split('?')
    const pattern = new RegExp(`^${line.replace(':id', '(.+)')}$`)
    return { pattern, parameters: parameters.split('&'), handle }
  })

  async function dispatch(call: Pick<Call, 'request' | 'hijacked' | 'stream'>): Promise<unknown> {
    const { url = '', method, headers } = call.request
    const { pathname, searchParams } = new URL(url, 'http://engine')
    const line = `${method} ${decodeURIComponent(pathname).replace(/^\/v[\d.]+/, '')}`
    const isJson = headers['content-type'] === 'application/json'
    const sent = isJson ? await text(call.request).catch(() => null) : ''
    if (sent === null) throw new Refusal(400, 'unexpected EOF')
    const body = JSON.parse(sent || '{}')
    const route = routes.find(({ pattern }) => pattern.test(line)) ?? world.refuse(`${line} of Docker`)
    // dockerode repeats the fields of a body in the query.
    for (const [name, value] of searchParams)
      if (!route.parameters.includes(name) && !(name in body) && !isEmpty(value) && value !== 'false')
        world.refuse(`the parameter ${name} of ${line}`)
    await admit(line)
    const id = route.pattern.exec(line)?.[1] ?? ''
    return route.handle({ ...call, engine, id, query: Object.fromEntries(searchParams), body: body as never })
  }

  async function answer(request: IncomingMessage, hijacked: Duplex | null, send: SendHead): Promise<void> {
    let opened: Writable | undefined
    const stream = (headers = {}): Writable => (opened ??= send(hijacked === null ? 200 : 101, headers))
    const json = (status: number, value: unknown): unknown =>
      send(status, { 'content-type': 'application/json' }).end(JSON.stringify(value))
    try {
      const result = await dispatch({ request, hijacked, stream })
      if (opened === undefined) json(result === undefined ? 204 : 200, result)
    } catch (error) {
      const { status, message } = Refusal.from(error)
      if (opened === undefined) json(status, { message })
      else opened.end(`${JSON.stringify({ errorDetail: { message }, error: message })}\r\n`)
    }
  }

  return createServer((request, response) => {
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
}
