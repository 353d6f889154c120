import type { Clock } from '../../../runtime/clock.ts'
import {
  type HttpRequest,
  HttpRequestError,
  type HttpResponse,
  type httpRequest,
  parseRetryAfter,
} from '../../../runtime/http-request.ts'
import { parseJson } from '../../../runtime/json.ts'
import { type AcmeResponse, isHttpsUrl } from './answers.ts'
import { AcmeError, type AcmeErrorCode } from './errors.ts'
import { problemText, readProblem } from './problem.ts'
import type { AcmeProblem } from './types.ts'

const TIMEOUT_MS = 30_000
/** Let's Encrypt may issue the certificate before it answers the request to finalize. */
const CHANGE_TIMEOUT_MS = 90_000
const BYTES_MAX = 2 ** 20
const RETRY_AFTER_MS_MAX = 7 * 24 * 3_600_000
/** A nonce saves one request in a run of them. An old one is likely refused. */
const NONCE_AGE_MS_MAX = 60_000
const NONCES_MAX = 16
/** With these, no byte of the request has left. */
const NOT_SENT = /^(ECONNREFUSED|ENOTFOUND|EAI_\w+|HTTP_CONNECT_TIMEOUT|HTTP_INVALID|ERR_PROXY_TUNNEL)$/
/** Node's codes for a certificate that it does not accept. */
const UNTRUSTED = /CERT(?!IFICATE_REQUIRED)|^UNABLE_TO_VERIFY|^INVALID_(CA|PURPOSE)$/

/** One request, and how to read its answer. */
export interface AcmeCall<Result> {
  /** For messages: "the new order". */
  readonly what: string
  readonly url: string
  /** Whether it changes something at the CA. */
  readonly isChange?: boolean
  readonly accept?: string
  readonly read: (answer: AcmeResponse) => Result
  readonly signal: AbortSignal
}

/** What a client runs on. */
export interface AcmeCollaborators {
  readonly clock: Clock
  readonly send: typeof httpRequest
}

/** Sends single requests to a CA, keeps the nonces that come back, and turns each failure into an AcmeError. */
export class AcmeExchange {
  readonly #roots: string | null
  readonly #collaborators: AcmeCollaborators
  readonly #nonces: { readonly value: string; readonly at: number }[] = []

  constructor(roots: string | null, collaborators: AcmeCollaborators) {
    this.#roots = roots
    this.#collaborators = collaborators
  }

  /** The newest nonce, which nobody else will get; null if there is no fresh one. */
  takeNonce(): string | null {
    const nonce = this.#nonces.pop()
    const isFresh = nonce !== undefined && this.#collaborators.clock.now() - nonce.at < NONCE_AGE_MS_MAX
    return isFresh ? nonce.value : null
  }

  /** @throws AcmeError, or the reason of the signal */
  async request<Result>(
    method: 'GET' | 'HEAD' | 'POST',
    call: AcmeCall<Result>,
    body?: string,
  ): Promise<Result> {
    const { url, what, isChange } = call
    if (!isHttpsUrl(url))
      throw new AcmeError('ACME_BAD_INPUT', `the URL for ${what} must start with https:// and have no login`)
    const { status, headers, text } = await this.#send(call, { method, body })
    const problem = status < 300 ? null : readProblem(parseJson(text))
    // A CA that refuses one nonce may have restarted, and then refuses all earlier ones.
    if (problem?.type === 'badNonce') this.#nonces.length = 0
    this.#keepNonce(headers['replay-nonce'])
    const retryAfterMs = this.#retryAfterMs(headers)
    if (status >= 300) {
      const said = problem === null ? `HTTP status ${status}` : problemText(problem)
      const code = codeOf(status, problem, isChange === true)
      throw new AcmeError(code, `${caOf(url)} answered the request for ${what} with ${said}`, {
        status,
        problem,
        retryAfterMs,
      })
    }
    try {
      return call.read({
        url,
        text,
        location: headers.location,
        retryAfterMs,
      })
    } catch (error) {
      if (!(error instanceof AcmeError)) throw error
      const message = `the answer of ${caOf(url)} to the request for ${what} cannot be used: ${error.message}`
      throw new AcmeError(isChange ? 'ACME_OUTCOME_UNKNOWN' : error.code, message, { status, retryAfterMs })
    }
  }

  async #send(call: AcmeCall<unknown>, request: Pick<HttpRequest, 'method' | 'body'>): Promise<HttpResponse> {
    const { url, signal, isChange, accept = 'application/json' } = call
    signal.throwIfAborted()
    try {
      return await this.#collaborators.send(url, {
        ...request,
        headers: { accept, ...(request.body !== undefined && { 'content-type': 'application/jose+json' }) },
        timeoutMs: isChange ? CHANGE_TIMEOUT_MS : TIMEOUT_MS,
        bytesMax: BYTES_MAX,
        signal,
        ...(this.#roots !== null && { connection: { ca: this.#roots } }),
      })
    } catch (error) {
      signal.throwIfAborted()
      throw error instanceof HttpRequestError ? withoutAnswer(call, error) : error
    }
  }

  #keepNonce(value: unknown): void {
    if (typeof value !== 'string' || !/^[\w-]{1,1024}={0,2}$/.test(value)) return
    this.#nonces.push({ value, at: this.#collaborators.clock.now() })
    if (this.#nonces.length > NONCES_MAX) this.#nonces.shift()
  }

  /** A date counts from the CA's own clock, so a wrong clock here neither shortens nor stretches the pause. */
  #retryAfterMs(headers: HttpResponse['headers']): number | null {
    const nowMs = Date.parse(headers.date ?? '') || this.#collaborators.clock.wall()
    const ms = parseRetryAfter(headers['retry-after'], nowMs)
    return Number.isNaN(ms) ? null : Math.min(Math.max(Math.ceil(ms), 0), RETRY_AFTER_MS_MAX)
  }
}

function codeOf(status: number, problem: AcmeProblem | null, isChange: boolean): AcmeErrorCode {
  if (status === 429 || problem?.type === 'rateLimited') return 'ACME_RATE_LIMITED'
  if (status < 400) return isChange ? 'ACME_OUTCOME_UNKNOWN' : 'ACME_BAD_ANSWER'
  if (status < 500) return 'ACME_REFUSED'
  // A 503 with a problem comes from the CA, which turned the request away. A proxy may fail after it has passed the request on.
  return isChange && !(status === 503 && problem !== null) ? 'ACME_OUTCOME_UNKNOWN' : 'ACME_UNAVAILABLE'
}

function withoutAnswer(
  { url, what, isChange }: AcmeCall<unknown>,
  { code, message }: HttpRequestError,
): AcmeError {
  if (UNTRUSTED.test(code))
    return new AcmeError('ACME_UNTRUSTED', `the certificate of ${caOf(url)} cannot be verified (${code})`)
  // Node's messages may repeat what the other side sent.
  const reason = code.startsWith('HTTP_') ? message : code
  if (NOT_SENT.test(code))
    return new AcmeError('ACME_UNAVAILABLE', `${caOf(url)} cannot be reached (${reason})`)
  const text = `${caOf(url)} did not answer the request for ${what} (${reason})`
  return new AcmeError(isChange ? 'ACME_OUTCOME_UNKNOWN' : 'ACME_UNAVAILABLE', text)
}

/** The path stays out of messages, because some CAs put a customer's secret into it. */
function caOf(url: string): string {
  return `the CA "${new URL(url).host}"`
}
