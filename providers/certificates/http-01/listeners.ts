import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { formatHostPort } from '../../../discovery/host-port.ts'
import { CHALLENGE_PATH } from './routers.ts'

/** Most addresses of this host that are remembered. The one that no poll has used for longest goes first. */
const ADDRESSES_MAX = 8
const CONNECTIONS_MAX = 64
const IDLE_MS = 5000

interface ListenersCollaborators {
  /** The key authorization of an open challenge. */
  readonly answerTo: (token: string) => string | undefined
  /** 0 = any free one. */
  readonly port: () => number
  /** Monotonic milliseconds. */
  readonly now: () => number
}

interface Listener {
  readonly server: Server
  url: string | null
  failure: string | null
}

/**
 * Serves the open challenges and nothing else, at each address of this host at which a poller reaches the agent. It notes these
 * addresses all the time, so that the first poll after a challenge has opened gets its routes.
 */
export class ChallengeListeners {
  readonly #with: ListenersCollaborators
  /** Null while no challenge is open. */
  readonly #byAddress = new Map<string, Listener | null>()
  #isOpen = false
  #listeningAt = Number.NEGATIVE_INFINITY

  constructor(collaborators: ListenersCollaborators) {
    this.#with = collaborators
  }

  /** When the latest listener began to listen, in monotonic milliseconds. */
  get listeningAt(): number {
    return this.#listeningAt
  }

  /** Why one of them cannot listen; null if all can. */
  get failure(): string | null {
    return [...this.#byAddress.values()].find((listener) => listener?.failure)?.failure ?? null
  }

  /** The URL for a poller that has reached the agent at this IP address; null while nothing listens there. */
  urlAt(address: string): string | null {
    const listener = this.#byAddress.get(address) ?? (this.#isOpen ? this.#listen(address) : null)
    this.#byAddress.delete(address)
    this.#byAddress.set(address, listener)
    for (const [oldest, unused] of this.#byAddress) {
      if (this.#byAddress.size <= ADDRESSES_MAX) break
      close(unused)
      this.#byAddress.delete(oldest)
    }
    return listener?.url ?? null
  }

  /** Listens at every known address, and tries again where that has failed. */
  open(): void {
    this.#isOpen = true
    for (const [address, listener] of this.#byAddress)
      if (listener === null || listener.failure !== null) this.#byAddress.set(address, this.#listen(address))
  }

  close(): void {
    this.#isOpen = false
    for (const [address, listener] of this.#byAddress) {
      close(listener)
      this.#byAddress.set(address, null)
    }
  }

  #listen(host: string): Listener {
    const server = createServer((request, response) => this.#answer(request, response)).setTimeout(IDLE_MS)
    server.maxConnections = CONNECTIONS_MAX
    const listener: Listener = { server, url: null, failure: null }
    const port = this.#with.port()
    server.on('error', ({ code }: NodeJS.ErrnoException) => {
      // The host may have lost an address since the last poll there.
      if (code === 'EADDRNOTAVAIL') this.#byAddress.delete(host)
      else if (!server.listening)
        listener.failure = `cannot listen at ${formatHostPort({ host, port })} (${code})`
    })
    server.listen({ host, port }, () => {
      const bound = formatHostPort({ host, port: (server.address() as AddressInfo).port })
      listener.url = `http://${bound.replace('%', '%25')}`
      this.#listeningAt = this.#with.now()
    })
    return listener
  }

  #answer({ method, url = '' }: IncomingMessage, response: ServerResponse): void {
    const [path = ''] = url.split('?', 1)
    const isAsked = (method === 'GET' || method === 'HEAD') && path.startsWith(CHALLENGE_PATH)
    const answer = isAsked ? this.#with.answerTo(path.slice(CHALLENGE_PATH.length)) : undefined
    // Traefik would keep idle connections, and they count against the limit.
    const headers = { 'content-type': 'text/plain', 'cache-control': 'no-store', connection: 'close' }
    response.writeHead(answer === undefined ? 404 : 200, headers).end(answer ?? 'no such challenge is open\n')
  }
}

function close(listener: Listener | null): void {
  listener?.server.close().closeAllConnections()
}
