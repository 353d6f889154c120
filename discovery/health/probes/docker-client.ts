import { type IncomingMessage, request } from 'node:http'
import { addAbortSignal } from 'node:stream'

/** Where an engine listens: its socket, or a proxy for it, without TLS. */
type DockerAddress = { readonly socketPath: string } | { readonly host: string; readonly port: number }

/** Far more than the list of all containers of a large host. */
const ANSWER_BYTES_MAX = 64 * 1024 * 1024
const FRAME_HEADER_BYTES = 8
/** Highest number of a stream in the output of a program. */
const STREAM_MAX = 3

/** The engine answered with an error status. The message is the engine's own. */
export class DockerRefusal extends Error {
  readonly code = 'HLT_DOCKER_REFUSAL'
  readonly status: number
  /** The method and the path, without the query. */
  readonly request: string

  constructor(status: number, message: string, request: string) {
    super(message)
    this.name = 'DockerRefusal'
    this.status = status
    this.request = request
  }
}

/**
 * Speaks the HTTP API of Docker, and of Podman over its compatible socket, with the engine at exactly this address. The
 * environment of the docker command (DOCKER_HOST and its companions) means nothing to it.
 */
export class DockerClient {
  readonly #address: DockerAddress
  readonly #prefix: string

  /** @param version of the API, such as `1.44`; "" = the newest that the engine has */
  constructor(address: DockerAddress, version = '') {
    this.#address = address
    this.#prefix = version === '' ? '' : `/v${version}`
  }

  /**
   * Answers the JSON of an answer, or its text if it is none.
   * @param path encoded, with its query
   * @throws DockerRefusal for an error status, an error of the connection, or an AbortError
   */
  async ask(method: string, path: string, signal: AbortSignal, body?: object): Promise<unknown> {
    const text = await textOf(await this.open(method, path, signal, body))
    try {
      return JSON.parse(text)
    } catch {
      return text
    }
  }

  /** Like `ask`, but answers the stream of an answer as soon as it begins. It lasts until `signal` is aborted. */
  async open(method: string, path: string, signal: AbortSignal, body?: object): Promise<IncomingMessage> {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const options = {
        ...this.#address,
        method,
        path: `${this.#prefix}${path}`,
        signal,
        headers: body === undefined ? {} : { 'content-type': 'application/json' },
        // A connection of its own: one that was kept could end just when it is used again.
        agent: false,
      }
      request(options, resolve)
        .on('error', reject)
        .end(body === undefined ? undefined : JSON.stringify(body))
    })
    addAbortSignal(signal, response)
    const { statusCode = 0 } = response
    if (statusCode >= 200 && statusCode < 300) return response
    throw new DockerRefusal(
      statusCode,
      messageOf(await textOf(response)) || `status ${statusCode}`,
      `${method} ${this.#prefix}${path.split('?')[0]}`,
    )
  }
}

/**
 * What a program in a container writes to its output and error output. The engine sends frames: the number of the stream,
 * three zeros, the length in four bytes, and as many bytes.
 * @throws Error if the stream has another form
 */
export async function* programOutput(stream: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let header = Buffer.alloc(0)
  let missing = 0
  for await (const chunk of stream) {
    for (let rest = chunk; rest.length > 0; ) {
      if (missing > 0) {
        const part = rest.subarray(0, missing)
        rest = rest.subarray(part.length)
        missing -= part.length
        yield part
        continue
      }
      const part = rest.subarray(0, FRAME_HEADER_BYTES - header.length)
      rest = rest.subarray(part.length)
      header = Buffer.concat([header, part])
      if (header.length < FRAME_HEADER_BYTES) continue
      if (header.readUInt8(0) > STREAM_MAX) throw new Error('the engine sent no output of a program')
      missing = header.readUInt32BE(4)
      header = Buffer.alloc(0)
    }
  }
}

async function textOf(response: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of response) {
    bytes += chunk.length
    if (bytes > ANSWER_BYTES_MAX) throw new Error(`its answer has more than ${ANSWER_BYTES_MAX} bytes`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks).toString('utf8')
}

/** The sentence in an error's body: `{"message": "…"}`, or the text of a proxy. */
function messageOf(body: string): string {
  try {
    const { message } = JSON.parse(body) as { message?: unknown }
    if (typeof message === 'string') return message.trim()
  } catch {
    // It is no JSON, so the text is the message.
  }
  return body.trim().slice(0, 300)
}
