import {
  type HttpRequest,
  type HttpResponse,
  httpRequest,
  parseRetryAfter,
} from '../../../runtime/http-request.ts'
import { DnsWriterError } from '../errors.ts'

const BODY_BYTES_MAX = 32 * 1024 * 1024
/** The longest pause is as long as Cloudflare blocks a token. */
const PAUSE_MS = { min: 1000, unnamed: 30_000, max: 300_000 }
const QUOTE_CHARS_MAX = 200

/** Sends requests to one service, bounded in time and size. It sends none during a pause that the service asked for. */
export class HttpService {
  readonly #name: string
  readonly #timeoutMs: number | undefined
  #pausedUntilMs = 0

  /** @param name what messages call the service */
  constructor(name: string, timeoutMs?: number) {
    this.#name = name
    this.#timeoutMs = timeoutMs
  }

  /** Follows no redirect. @throws DnsWriterError `DNS_RATE_LIMITED` for 429, `DNS_UNAVAILABLE` without a whole answer */
  async request(
    url: string,
    init: Pick<HttpRequest, 'method' | 'headers' | 'body'>,
    signal: AbortSignal,
  ): Promise<HttpResponse> {
    let pauseMs = Math.ceil(this.#pausedUntilMs - performance.now())
    if (pauseMs <= 0) {
      const answer = await httpRequest(url, {
        ...init,
        headers: { ...init.headers, 'accept-encoding': 'gzip' },
        timeoutMs: this.#timeoutMs,
        bytesMax: BODY_BYTES_MAX,
        signal,
      }).catch((error: Error) => {
        throw unusable(this.#name, error.message)
      })
      if (answer.status !== 429) return answer
      pauseMs = retryAfterMs(answer.headers['retry-after'] ?? null, Date.now())
      this.#pausedUntilMs = performance.now() + pauseMs
    }
    throw new DnsWriterError(
      'DNS_RATE_LIMITED',
      `${this.#name} asks for a pause of ${Math.ceil(pauseMs / 1000)} s`,
      pauseMs,
    )
  }
}

/** The pause that a Retry-After header asks for in seconds or as a date, within bounds. */
export function retryAfterMs(header: string | null, nowMs: number): number {
  const asked = parseRetryAfter(header, nowMs)
  return Number.isNaN(asked) ? PAUSE_MS.unnamed : Math.min(PAUSE_MS.max, Math.max(PAUSE_MS.min, asked))
}

/** The error for a missing or broken answer. */
export function unusable(service: string, why: string): DnsWriterError {
  return new DnsWriterError(
    'DNS_UNAVAILABLE',
    `no usable answer from ${service} (${why}): if this lasts, check its URL and its state`,
  )
}

/** A service's own words as one short line. */
export function quoted(text: string): string {
  return text
    .slice(0, QUOTE_CHARS_MAX)
    .replace(/[\p{C}\s]+/gu, ' ')
    .trim()
}
