import { createServer, type IncomingMessage, METHODS, request, type ServerResponse } from 'node:http'
import { Duplex } from 'node:stream'

/** Traefik accepts a little over 1 MiB of headers. */
const HEADER_BYTES_MAX = 2 * 1024 * 1024
const METHOD = /^[\w!#$%&'*+.^`|~-]+(?= [/*])/
const METHOD_BYTES_MAX = 64

/** What a {@link RequestParser} reports. */
interface RequestListener {
  onRequest(method: string): void
  /** The client has sent bytes that the parser cannot follow. */
  onUnclear(): void
}

/** A connection in memory. Node's HTTP code reads what is pushed into it, and what that code writes is discarded. */
class ParserInput extends Duplex {
  override _read(): void {}

  override _writev(_chunks: unknown, done: () => void): void {
    done()
  }
}

/** This server never listens, so none of its timeouts runs. It passes its events on to the connection that they are about. */
const server = createServer({ maxHeaderSize: HEADER_BYTES_MAX, requireHostHeader: false })
  .on('request', finish)
  .on('checkExpectation', finish)
  .on('clientError', (_error, input) => input.emit('unclear'))
  .on('upgrade', (message, rest, head) => {
    const input = message.socket
    input.emit('request', message.resume(), true)
    // Node parses nothing behind such a request, and a client that waits for the answer sends nothing there.
    rest.on('data', () => input.emit('unclear'))
    if (head.length > 0) input.emit('unclear')
  })
server.maxHeadersCount = 0

/** Reports a request and answers it, because Node keeps each request until it has an answer. */
function finish(message: IncomingMessage, response: ServerResponse): void {
  message.socket.emit('request', message, false)
  response.writeHead(200, ['content-length', '0']).end()
}

/** Finds the requests in a copy of the bytes that a client sends. */
export class RequestParser {
  readonly #listener: RequestListener
  #input: ParserInput
  #last: IncomingMessage | null = null
  #askedToUpgrade = false
  #isInHead = false

  constructor(listener: RequestListener) {
    this.#listener = listener
    this.#input = this.#open()
  }

  /** Whether every request in the bytes so far has been reported. */
  get isCurrent(): boolean {
    return this.#input.readableLength === 0 && this.#input.readable
  }

  take(chunk: Buffer): void {
    const beginsRequest = !this.#isInHead && this.#last?.complete !== false && this.isCurrent
    if (beginsRequest) {
      this.#isInHead = true
      if (this.#askedToUpgrade) {
        this.close()
        this.#input = this.#open()
      }
    }
    if (this.#input.writableEnded && beginsRequest) this.#listener.onUnclear()
    else this.#input.push(beginsRequest ? withKnownMethod(chunk) : chunk)
  }

  close(): void {
    this.#input.removeAllListeners('unclear').destroy()
  }

  #open(): ParserInput {
    const input = new ParserInput()
    input.on('request', (message: IncomingMessage, asksToUpgrade: boolean) => {
      this.#last = message
      this.#askedToUpgrade = asksToUpgrade
      this.#isInHead = false
      this.#listener.onRequest(message.method ?? '')
    })
    input.on('unclear', () => this.#listener.onUnclear())
    // Node closes the connection after a CONNECT.
    input.on('close', () => input.emit('unclear'))
    server.emit('connection', input)
    return input
  }
}

/** Shows the parser a POST in place of a method that it would refuse, such as WebDAV's VERSION-CONTROL. */
function withKnownMethod(chunk: Buffer): Buffer {
  const [method] = METHOD.exec(chunk.toString('latin1', 0, METHOD_BYTES_MAX)) ?? []
  if (method === undefined || METHODS.includes(method)) return chunk
  return Buffer.concat([Buffer.from('POST'), chunk.subarray(method.length)])
}

/** Finds the end of one answer in a copy of the bytes that an application sends. An answer that it cannot read never ends. */
export class AnswerParser {
  /** The head of the final answer or of a 101, once that is complete. */
  head: IncomingMessage | null = null
  readonly #input = new ParserInput()

  constructor(method: string, onEnd: () => void) {
    const asked = request({
      method: method === 'HEAD' ? 'HEAD' : 'GET',
      createConnection: () => this.#input,
      maxHeaderSize: HEADER_BYTES_MAX,
      // Traefik accepts sloppy answers too, such as those with bare line feeds.
      insecureHTTPParser: true,
      setDefaultHeaders: false,
    })
    asked.maxHeadersCount = 0
    asked
      .on('response', (head) => {
        this.head = head.on('end', onEnd).resume()
      })
      .on('upgrade', (head) => {
        this.head = head
        onEnd()
      })
      .on('error', () => {})
      .end()
  }

  get isComplete(): boolean {
    return this.head?.complete === true
  }

  take(chunk: Buffer): void {
    if (!this.isComplete && !this.#input.destroyed) this.#input.push(chunk)
  }

  close(): void {
    this.#input.destroy()
  }
}
