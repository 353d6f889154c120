import { once } from 'node:events'
import { createServer as createHttpServer, type IncomingMessage } from 'node:http'
import { createServer, type Socket } from 'node:net'
import { posix } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { acceptIfTls } from '../../node/unverified-tls.ts'
import { msOf, type StaticConfig } from './configuration.ts'
import { type Handler, type Request, refuse } from './exchange.ts'
import { endToEnd } from './transport.ts'

const LOOK_MS = 50

/**
 * Opens the port of an entry point, which takes both plain HTTP and TLS. Returns the function that ends it as SIGTERM does.
 * @throws Error if the port is in use
 */
export async function openEntryPoint(
  { address = '', transport }: NonNullable<StaticConfig['entryPoints']>[string],
  handle: Handler,
): Promise<() => Promise<void>> {
  const [, host, port] = /^([\d.]*):(\d+)$/.exec(address) ?? refuse(`the address ${address}`)
  const [connections, secured, busy] = [new Set<Socket>(), new WeakSet<Socket>(), new Set<Socket>()]
  const http = createHttpServer({ keepAliveTimeout: 0 }, async (message, reply) => {
    const { socket } = message
    const gone = new AbortController()
    busy.add(socket)
    reply.once('close', () => busy.delete(socket) && !reply.writableEnded && gone.abort())
    const content = await buffer(message).catch(() => null)
    if (content === null) return
    const request = requestOf(message, { body: content, isTls: secured.has(socket), signal: gone.signal })
    const { status, headers, body } = await handle(request)
    const length =
      request.method === 'HEAD' && body.length === 0 ? {} : { 'content-length': Buffer.byteLength(body) }
    reply.writeHead(status, { ...headers, ...length }).end(body)
  })
  const server = createServer({ allowHalfOpen: true }, async (socket) => {
    connections.add(socket.on('error', () => {}).once('close', () => connections.delete(socket)))
    if (await acceptIfTls(socket)) secured.add(socket)
    http.emit('connection', socket)
  })
  await once(server.listen(Number(port), host || undefined), 'listening')
  return async () => {
    await sleep(msOf(transport?.lifeCycle?.requestAcceptGraceTimeout, '0s'))
    server.close()
    const endMs = performance.now() + msOf(transport?.lifeCycle?.graceTimeOut, '10s')
    for (; connections.size > 0 && performance.now() < endMs; await sleep(LOOK_MS))
      for (const socket of connections.difference(busy)) socket.destroy()
  }
}

/** Cleans the path, and replaces what the visitor claims about earlier proxies. */
function requestOf(message: IncomingMessage, rest: Pick<Request, 'body' | 'isTls' | 'signal'>): Request {
  const { method = '', url = '', socket } = message
  const [, path = '', query = ''] = /^(\/[^?]*)(.*)$/.exec(url) ?? refuse(`a request for ${url}`)
  const client = socket.remoteAddress?.replace(/^::ffff:/, '') ?? ''
  const own = Object.entries(endToEnd(message)).filter(([name]) => !name.startsWith('x-forwarded-'))
  const headers = {
    ...Object.fromEntries(own),
    'x-forwarded-for': client,
    'x-forwarded-host': message.headers.host,
    'x-forwarded-proto': rest.isTls ? 'https' : 'http',
    'x-real-ip': client,
  }
  return { ...rest, method, path: posix.normalize(path.replace(/%2e/gi, '.')), query, headers, client }
}
