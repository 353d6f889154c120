import { AnswerParser, RequestParser } from './parsers.ts'

const READING_METHODS: ReadonlySet<string> = new Set(['GET', 'HEAD', 'OPTIONS'])
const CONTINUE = /^HTTP\/1\.1 100[^\r\n]*\r\n\r\n$/
const CONTINUE_BYTES_MAX = 64

/** What happens to bytes of the application. `hold-first` marks the first bytes of an answer, which another answer can still replace. */
export type Verdict = 'pass' | 'hold' | 'hold-first'

/**
 * Follows the requests and answers of one connection, and decides which bytes of the application need a confirmation. Bytes pass only
 * if they surely belong to the answer to a reading request, or to an upgraded connection.
 *
 * Node's parsers do not tell at which byte a message ends. So the connection is `unclear` for good, and all of it is held, once a
 * request arrives before the previous answer has ended. Traefik never sends such a request.
 */
export class Exchanges {
  requestCount = 0
  readonly #requests: RequestParser
  readonly #onAnswerEnd: () => void
  #state: 'http' | 'upgraded' | 'unclear' = 'http'
  #answer: AnswerParser | null = null
  #isReading = false
  #hasBegun = false

  constructor(onAnswerEnd: () => void) {
    this.#onAnswerEnd = onAnswerEnd
    this.#requests = new RequestParser({
      onRequest: (method) => this.#begin(method),
      onUnclear: () => this.#leave('unclear'),
    })
  }

  /** Whether the application has sent the whole answer to the last request. */
  get isAnswered(): boolean {
    return this.#state === 'http' && this.#answer?.isComplete === true
  }

  /** Whether the head of the last answer lets the client send another request. */
  get invitesReuse(): boolean {
    const head = this.#answer?.head
    return head?.httpVersion === '1.1' && !/close/i.test(head.headers.connection ?? '')
  }

  /** Whether the end of the connection needs a confirmation now, because it may be what completes an answer. */
  get holdsEnd(): boolean {
    if (this.#state !== 'http') return this.#state === 'unclear'
    return this.#hasBegun && !this.#isReading && !this.isAnswered
  }

  fromClient(chunk: Buffer): void {
    if (this.#state === 'http') this.#requests.take(chunk)
  }

  /** Judges the next bytes of the application. They are parsed after `forward` has run, so that a reader does not wait for that. */
  fromApplication(chunk: Buffer, forward: (verdict: Verdict) => void): void {
    const answer = this.#answer
    forward(this.#judge(chunk))
    if (this.#state === 'http') answer?.take(chunk)
  }

  close(): void {
    this.#leave('unclear')
  }

  #judge(chunk: Buffer): Verdict {
    if (this.#state !== 'http') return this.#state === 'upgraded' ? 'pass' : 'hold'
    if (this.#answer === null || this.isAnswered || !this.#requests.isCurrent) return 'hold'
    if (this.#isReading) return 'pass'
    if (this.#hasBegun) return 'hold'
    // A bare "100 Continue" asks for the body and acknowledges nothing. To hold it would cost each such upload a second cycle.
    if (chunk.length <= CONTINUE_BYTES_MAX && CONTINUE.test(chunk.toString('latin1'))) return 'pass'
    this.#hasBegun = true
    return 'hold-first'
  }

  #begin(method: string): void {
    if (this.#answer?.isComplete === false) this.#leave('unclear')
    if (this.#state !== 'http') return
    this.#answer?.close()
    this.requestCount++
    this.#isReading = READING_METHODS.has(method)
    this.#hasBegun = false
    this.#answer = new AnswerParser(method, () => this.#end())
  }

  #end(): void {
    const head = this.#answer?.head
    // After an upgrade to HTTP/2 or TLS, the connection still carries requests that may write.
    if (head?.statusCode === 101)
      this.#leave(/^(h2|http|tls)/i.test(head.headers.upgrade ?? '') ? 'unclear' : 'upgraded')
    this.#onAnswerEnd()
  }

  #leave(state: 'upgraded' | 'unclear'): void {
    if (this.#state !== 'http') return
    this.#state = state
    this.#requests.close()
    this.#answer?.close()
  }
}
