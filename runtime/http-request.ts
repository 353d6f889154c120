import http, { type ClientRequest, type IncomingHttpHeaders, type IncomingMessage } from 'node:http'
import https, { type RequestOptions } from 'node:https'
import { pipeline, type Readable } from 'node:stream'
import { constants, createGunzip } from 'node:zlib'

const CONNECT_TIMEOUT_MS = 10_000

/** Marks a request whose URL a user chose and whose answer that user can read. Agents refuse it, and repeat it in the refusal. */
export const FETCH_HEADER = 'constellation-fetch'

/** One request and its limits. */
export interface HttpRequest {
  /** Default GET. */
  readonly method?: string | undefined
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string | undefined
  /** For the request with its whole response. Default 15 s. */
  readonly timeoutMs?: number | undefined
  /** For the body of the response, after decompression. */
  readonly bytesMax: number
  readonly signal?: AbortSignal
  /** Default: Node's shared pool of connections, which follows `NODE_USE_ENV_PROXY`. */
  readonly connection?: Pick<
    RequestOptions,
    'agent' | 'createConnection' | 'insecureHTTPParser' | 'ca' | 'cert' | 'key'
  >
}

/** A response of any status. */
export interface HttpResponse {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly text: string
}

/** A request without a whole response. The error holds nothing of the URL but its host and port, and no header of the request. */
export class HttpRequestError extends Error {
  /** `HTTP_INVALID`, `HTTP_CONNECT_TIMEOUT`, `HTTP_TIMEOUT`, `HTTP_ABORTED`, `HTTP_TOO_LARGE`, or one of Node, such as `ECONNREFUSED`. */
  readonly code: string
  /** What had arrived, if the failure came after the headers. */
  partial: HttpResponse | undefined

  constructor(code: string, message: string) {
    super(message)
    this.code = code
  }
}

/**
 * Sends one request, once. It follows no redirect, which could take a token elsewhere, and refuses a URL with a login.
 * @throws HttpRequestError
 */
export async function httpRequest(url: string, options: HttpRequest): Promise<HttpResponse> {
  const { timeoutMs = 15_000, bytesMax, signal } = options
  const timeout = AbortSignal.timeout(timeoutMs)
  const ended = AbortSignal.any(signal ? [signal, timeout] : [timeout])
  const chunks: Buffer[] = []
  let head: Omit<HttpResponse, 'text'> | undefined
  try {
    ended.throwIfAborted()
    const message = await new Promise<IncomingMessage>((resolve, reject) => {
      const request = open(url, options, ended).on('response', resolve).on('error', reject)
      request.on('close', () => reject(new HttpRequestError('ECONNRESET', 'the connection was closed')))
      request.end(options.body)
    })
    head = { status: message.statusCode ?? 0, headers: message.headers }
    let bytes = 0
    for await (const chunk of bodyOf(message)) {
      chunks.push(chunk)
      bytes += chunk.length
      if (bytes > bytesMax)
        throw new HttpRequestError('HTTP_TOO_LARGE', `it is larger than ${bytesMax / 2 ** 20} MiB`)
    }
    // A body without a length seems complete when the signal closes its connection.
    ended.throwIfAborted()
    return { ...head, text: Buffer.concat(chunks).toString() }
  } catch (cause) {
    let error = withoutSecrets(cause as NodeJS.ErrnoException)
    if (timeout.aborted) error = new HttpRequestError('HTTP_TIMEOUT', `it took over ${timeoutMs} ms`)
    if (signal?.aborted) error = new HttpRequestError('HTTP_ABORTED', 'the request was cancelled')
    error.partial = head && { ...head, text: Buffer.concat(chunks).toString() }
    throw error
  }
}

/** The milliseconds that a Retry-After header asks for, in seconds or as a date. NaN without a usable one. */
export function parseRetryAfter(header: string | null | undefined, nowMs: number): number {
  return /^[\d.]+$/.test(header ?? '') ? Number(header) * 1000 : Date.parse(header ?? '') - nowMs
}

function open(
  address: string,
  { method, headers, connection }: HttpRequest,
  signal: AbortSignal,
): ClientRequest {
  try {
    const url = new URL(address)
    if (url.username + url.password !== '') throw new Error('it has a login')
    const isTls = url.protocol === 'https:'
    const all = { 'user-agent': 'constellation', accept: '*/*', ...headers }
    const request = (isTls ? https : http).request(url, { ...connection, method, headers: all, signal })
    return request.on('socket', (socket) => {
      if (!socket.connecting) return
      const giveUp = () =>
        request.destroy(new HttpRequestError('HTTP_CONNECT_TIMEOUT', 'the connection timed out'))
      const timer = setTimeout(giveUp, CONNECT_TIMEOUT_MS)
      for (const event of [isTls ? 'secureConnect' : 'connect', 'close'])
        socket.once(event, () => clearTimeout(timer))
    })
  } catch {
    // Node's own error may repeat a header, or a URL with a password.
    throw new HttpRequestError('HTTP_INVALID', 'its URL cannot be used')
  }
}

function bodyOf(message: IncomingMessage): Readable {
  if (message.headers['content-encoding'] !== 'gzip') return message
  // Some servers also call an empty body compressed. The reader hears of errors through the stream.
  return pipeline(message, createGunzip({ finishFlush: constants.Z_SYNC_FLUSH }), () => {})
}

/** The message of a failed proxy tunnel has the URL of the proxy. */
function withoutSecrets({ code = 'EIO', message }: NodeJS.ErrnoException): HttpRequestError {
  return new HttpRequestError(code, message && !message.includes('://') ? message : code)
}
