import { lookup } from 'node:dns'
import { setMaxListeners } from 'node:events'
import http, { type IncomingMessage } from 'node:http'
import https from 'node:https'
import type { LookupFunction } from 'node:net'
import { formatGoDuration } from '../../../../runtime/duration.ts'
import { FETCH_HEADER } from '../../../../runtime/http-request.ts'
import { SourceError } from '../../errors.ts'
import { checkAddress, checkedLookup, isLoopback } from './addresses.ts'
import { HttpDownload } from './download.ts'

/** How servers are found, and how long they may take. */
export interface HttpNetworkOptions {
  readonly lookup: LookupFunction
  /** For the head of an answer, and then for each piece of its body. */
  readonly stallMs: number
  /** For a whole fetch. */
  readonly totalMs: number
}

export const NETWORK: HttpNetworkOptions = { lookup, stallMs: 60_000, totalMs: 2 * 3_600_000 }

const UNTRUSTED = /SELF_SIGNED|UNABLE_TO_(VERIFY|GET_ISSUER)/
const MEANINGS: Readonly<Record<string, string>> = {
  ENOTFOUND: 'there is no host of that name',
  EAI_AGAIN: 'its name cannot be looked up at the moment',
  ECONNREFUSED: 'it refuses the connection',
  ECONNRESET: 'it has closed the connection',
  EPROTO: 'it does not speak TLS on that port',
  CERT_HAS_EXPIRED: 'its certificate has expired',
  ERR_TLS_CERT_ALTNAME_INVALID: 'its certificate is for another name',
}

/** The connections of one fetch. Its errors hold nothing of a URL but the host and the port. */
export class OriginHttpClient implements Disposable {
  /** Aborts when the fetch is cancelled, takes too long or is over. The reason is a SourceError. */
  readonly signal: AbortSignal
  readonly #end = new AbortController()
  readonly #agents = new Map<string, http.Agent>()
  readonly #network: HttpNetworkOptions
  readonly #ca: string | null
  readonly #release: () => void

  constructor(ca: string | null, signal: AbortSignal, network: HttpNetworkOptions) {
    this.#ca = ca
    this.#network = network
    this.signal = this.#end.signal
    setMaxListeners(0, this.signal)
    const end = (why: string) => this.#end.abort(new SourceError('SRC_FAILED', why))
    const cancel = () => end('the fetch was cancelled')
    const timer = setTimeout(
      end,
      network.totalMs,
      `the fetch took more than ${formatGoDuration(network.totalMs)}`,
    )
    signal.addEventListener('abort', cancel)
    if (signal.aborted) cancel()
    this.#release = () => {
      clearTimeout(timer)
      signal.removeEventListener('abort', cancel)
      cancel()
    }
  }

  /**
   * Sends one request and follows no redirect. `name` is what errors call the body.
   * @throws SourceError `SRC_REFUSED` for an address that must not be asked, `SRC_FAILED` without an answer
   */
  async request(
    url: URL,
    headers: Readonly<Record<string, string>>,
    name: string,
    method = 'GET',
  ): Promise<HttpDownload> {
    const { signal } = this
    const { stallMs } = this.#network
    // A socket looks up only names.
    if (url.hostname !== 'localhost') checkAddress(url.hostname, url.hostname)
    signal.throwIfAborted()
    const request = (url.protocol === 'https:' ? https : http).request(url, {
      method,
      agent: this.#agentFor(url),
      headers: {
        'user-agent': 'constellation',
        accept: '*/*',
        'accept-encoding': 'identity',
        [FETCH_HEADER]: '1',
        ...headers,
      },
    })
    const { promise, resolve, reject } = Promise.withResolvers<HttpDownload>()
    let download: HttpDownload | undefined
    const fail = (error: Error) => {
      reject(error)
      download?.fail(error)
      request.destroy()
    }
    const abort = () => fail(signal.reason)
    const silent = `"${url.host}" has not answered for ${formatGoDuration(stallMs)}`
    const timer = setTimeout(() => fail(new SourceError('SRC_FAILED', silent)), stallMs)
    signal.addEventListener('abort', abort)
    request.on('error', fail).on('close', () => {
      signal.removeEventListener('abort', abort)
      reject(Object.assign(new Error(), { code: 'ECONNRESET' }))
    })
    request.on('response', (message: IncomingMessage) => {
      download = new HttpDownload(message, { name, stallMs, signal })
      resolve(download)
    })
    request.end()
    try {
      return await promise
    } catch (error) {
      throw error instanceof SourceError ? error : unreachable(url, error as NodeJS.ErrnoException)
    } finally {
      clearTimeout(timer)
    }
  }

  /** Ends all requests and closes the connections. */
  [Symbol.dispose](): void {
    this.#release()
    for (const agent of this.#agents.values()) agent.destroy()
  }

  #agentFor({ protocol, hostname }: URL): http.Agent {
    const usesProxy = process.env.NODE_USE_ENV_PROXY === '1' && !isLoopback(hostname)
    const key = `${protocol}${usesProxy}`
    const agent =
      this.#agents.get(key) ??
      new (protocol === 'https:' ? https : http).Agent({
        keepAlive: true,
        lookup: checkedLookup(this.#network.lookup),
        ...(this.#ca !== null && { ca: this.#ca }),
        ...(usesProxy && { proxyEnv: process.env }),
      })
    this.#agents.set(key, agent)
    return agent
  }
}

/** Only the code is told: Node's message may hold the URL of a proxy, or names from a certificate. */
function unreachable({ host }: URL, { code = 'EIO' }: NodeJS.ErrnoException): SourceError {
  let why = MEANINGS[code] ?? 'the connection has failed'
  if (code.startsWith('HPE_')) why = 'its answer is not HTTP'
  if (UNTRUSTED.test(code)) why = 'its certificate is not trusted; name its authority with --ca'
  return new SourceError('SRC_FAILED', `cannot fetch from "${host}": ${why} (${code})`)
}
