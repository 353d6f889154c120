import { once } from 'node:events'
import { chmod, lstat, rm } from 'node:fs/promises'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import type { FastifyInstance } from 'fastify'
import { formatHostPort, type HostPort } from '../../discovery/host-port.ts'
import type { Config } from '../config/types.ts'
import type { Peer } from '../security/access/caller.ts'
import type { Https } from '../security/tls/https.ts'
import { markAsUnix } from './client-address.ts'
import { ListenError, listenHttp } from './listen.ts'

const LOCAL_OPERATOR: Peer = { name: 'unix:operator', roles: [], isOperator: true }
const HANDSHAKES_MAX = 1024

interface ListenerOptions extends Pick<Config, 'http' | 'tls' | 'socket'> {
  /** Most open connections of the HTTP server. */
  readonly connectionsMax: number
}

/** The ways into the one HTTP server: its port with or without TLS, a second port for TLS, and the unix socket. */
export class HttpListeners {
  readonly #options: ListenerOptions
  readonly #http: FastifyInstance
  readonly #https: Https
  readonly #servers: Server[] = []
  #closed: Promise<void> | undefined

  constructor(
    options: ListenerOptions,
    { http, https }: { readonly http: FastifyInstance; readonly https: Https },
  ) {
    this.#options = options
    this.#http = http
    this.#https = https
  }

  /** Opens all of them, and answers the address of `http.listen` with its actual port. @throws ListenError */
  async open(): Promise<string> {
    const { http, tls, socket: path, connectionsMax } = this.#options
    const { server, access } = this.#http
    await this.#http.ready()
    const listeners = server.listeners('connection')
    const serve = (socket: Socket, peer: Peer | null): void => {
      if (peer !== null) access.vouch(socket, peer)
      for (const listener of listeners) listener.call(server, socket)
    }
    const accept = this.#https.acceptor(Math.min(HANDSHAKES_MAX, Math.ceil(connectionsMax / 16)), serve)
    if (accept !== null && !tls?.listen) server.removeAllListeners('connection').on('connection', accept)
    const address = await listenHttp(this.#http, http.listen)
    if (accept !== null)
      this.#https.address = tls?.listen ? await this.#openPort(tls.listen, accept) : address
    if (path !== null) {
      await this.#openSocket(path, (socket) => {
        markAsUnix(socket)
        serve(socket, LOCAL_OPERATOR)
      })
    }
    return address
  }

  /** Takes no more connections, and resolves when the requests under way are answered. */
  close(): Promise<void> {
    this.#closed ??= Promise.all([
      this.#https.stop(),
      this.#http.close(),
      ...this.#servers.map((server) => new Promise((resolve) => server.close(resolve))),
    ]).then(() => undefined)
    return this.#closed
  }

  async #openPort(listen: HostPort, accept: (socket: Socket) => void): Promise<string> {
    const server = this.#server(accept)
    await once(server.listen(listen), 'listening').catch((error) => {
      throw new ListenError(formatHostPort(listen), 'tls.listen', error)
    })
    return formatHostPort({ host: listen.host, port: (server.address() as AddressInfo).port })
  }

  /** The kernel checks the user id of each client against the mode of the socket. */
  async #openSocket(path: string, accept: (socket: Socket) => void): Promise<void> {
    const server = this.#server(accept)
    try {
      await removeStaleSocket(path)
      // Others could connect between `listen` and `chmod`.
      const umask = process.umask(0o077)
      server.listen(path)
      process.umask(umask)
      await once(server, 'listening')
      await chmod(path, 0o600)
    } catch (error) {
      throw new ListenError(path, 'http.socket', error as Error)
    }
  }

  #server(accept: (socket: Socket) => void): Server {
    // A failure to accept one connection must not end the agent.
    const server = createServer({ allowHalfOpen: true, noDelay: true }, accept).on('error', () => {})
    this.#servers.push(server)
    return server
  }
}

/** Removes the socket of an agent that was killed. @throws Error if the path is anything else */
async function removeStaleSocket(path: string): Promise<void> {
  const found = await lstat(path).catch(() => null)
  if (found === null) return
  if (!found.isSocket()) throw new Error('it exists and is no socket')
  const probe = connect(path)
  const code = await once(probe, 'connect').then(
    () => null,
    (error: NodeJS.ErrnoException) => error.code,
  )
  probe.destroy()
  if (code !== 'ECONNREFUSED') throw new Error('another process uses it')
  await rm(path)
}
