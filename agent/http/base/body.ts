import type { IncomingMessage } from 'node:http'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { isObject } from '../../../runtime/json.ts'
import { badRequest, HttpError, RequestDecodeError } from './errors.ts'
import { onEveryRequest } from './request-hook.ts'

/**
 * How much of a body beyond the limit is read and thrown away before the refusal. A client that is still sending when the
 * connection closes often reports a reset instead of the answer. One that overshoots by less than this gets to read the answer.
 */
const DISCARDED_BYTES_MAX = 4 * 1024 * 1024

/** A streamed body may be too large to send in the time for a request. So it gets that time again for each so many bytes. */
const STREAMED_STEP_BYTES = 1024 * 1024
const streamed = new WeakSet<IncomingMessage>()

/** A number with this many digits may not fit a double exactly. */
const LONG_NUMBER = /\d{16}/

/**
 * Makes every body a Buffer, whatever its Content-Type says: Consul's clients send JSON as a form, as text or as nothing.
 * The route's `bodyLimit` counts the bytes received, so it also cuts a chunked upload.
 */
export function installBodyReader(app: FastifyInstance): void {
  app.removeAllContentTypeParsers()
  app.addContentTypeParser('*', (request: FastifyRequest, payload: IncomingMessage) => {
    const { bodyLimit = 0, config } = request.routeOptions
    if (config.streamsBody === true) return Promise.resolve()
    return readBody(payload, declaredLength(request), bodyLimit)
  })
  onEveryRequest(app, (request) => {
    // Fastify would refuse a malformed Content-Type before it calls a parser.
    if (request.headers['content-type'] !== undefined) {
      request.headers['content-type'] = 'application/octet-stream'
    }
  })
}

/**
 * Hands the body of a route with `streamsBody` to `use` as it arrives. What `use` leaves is read and thrown away, because
 * many clients read no answer before they have sent everything.
 * @throws HttpError 413 or 400 if the body is too large or ends early, and what `use` throws
 */
export async function streamBody<T>(
  request: FastifyRequest,
  use: (body: AsyncIterable<Buffer>) => Promise<T>,
): Promise<T> {
  const limit = request.routeOptions.bodyLimit ?? 0
  const declared = declaredLength(request) ?? 0
  if (declared > limit) throw tooLarge(declared, limit)
  // `clientSignal` lets a body flow, and nothing may be lost before `use` begins to read. This listener makes it stay paused.
  request.raw.on('readable', () => {})
  const chunks = chunksOf(request.raw, limit, request.server.server.requestTimeout)
  streamed.add(request.raw)
  try {
    // Without `return`, so that a loop that ends early leaves the rest readable.
    return await use({ [Symbol.asyncIterator]: () => ({ next: () => chunks.next() }) })
  } finally {
    for await (const _ of chunks);
  }
}

/** Lets the body of a request take any time, as the input of a terminal does. */
export function liftTimeLimit(request: IncomingMessage): void {
  streamed.add(request)
}

/** Whether its route keeps the time of this request, in place of the server. */
export function isBodyStreamed(request: IncomingMessage): boolean {
  return streamed.has(request) && !request.complete
}

async function* chunksOf(stream: IncomingMessage, limit: number, stepMs: number): AsyncGenerator<Buffer> {
  const late = setTimeout(() => stream.destroy(), stepMs)
  let received = 0
  try {
    for await (const chunk of stream.iterator({ destroyOnReturn: false })) {
      received += chunk.length
      if (received > limit) break
      if (received % STREAMED_STEP_BYTES < chunk.length) late.refresh()
      yield chunk
    }
  } catch {
    throw badRequest('the body ended early')
  } finally {
    clearTimeout(late)
  }
  if (received > limit) throw tooLarge(received, limit)
}

/** The bytes of the body; empty if there is none. */
export function bodyBytes(request: FastifyRequest): Buffer {
  return Buffer.isBuffer(request.body) ? request.body : Buffer.alloc(0)
}

/**
 * The JSON value of the body. Keys that would reach a prototype, such as `__proto__`, are refused.
 * @throws HttpError 400 `Request decode failed: …`.
 */
export function bodyJson(request: FastifyRequest): unknown {
  return parseJson(request, bodyBytes(request).toString('utf8'))
}

function parseJson(request: FastifyRequest, text: string): unknown {
  if (text.trim() === '') throw new RequestDecodeError('the body is empty')
  let decoded: unknown
  let failure: Error | null = null
  request.server.getDefaultJsonParser('error', 'error')(request, text, (error, value) => {
    failure = error
    decoded = value
  })
  if (failure !== null) throw new RequestDecodeError('the body is not valid JSON')
  return decoded
}

/** As `bodyJson`, for a body that must be an object. @throws HttpError 400 */
export function bodyObject(request: FastifyRequest): Readonly<Record<string, unknown>> {
  const body = bodyJson(request)
  if (!isObject(body)) throw badRequest('the body is not an object')
  return body
}

/**
 * As `bodyJson`, but a whole number that does not fit a double exactly becomes a bigint.
 * @throws HttpError 400 `Request decode failed: …`.
 */
export function bodyJsonExact(request: FastifyRequest): unknown {
  const text = bodyBytes(request).toString('utf8')
  const decoded = parseJson(request, text)
  if (!LONG_NUMBER.test(text)) return decoded
  try {
    return JSON.parse(text, exactNumber)
  } catch {
    throw new RequestDecodeError('the body is not valid JSON')
  }
}

function exactNumber(_key: string, value: unknown, context?: { readonly source?: string }): unknown {
  const source = context?.source
  const isLong = typeof value === 'number' && !Number.isSafeInteger(value)
  return isLong && source !== undefined && /^-?\d+$/.test(source) ? BigInt(source) : value
}

/** True if the request announces a body. */
export function hasBody(request: FastifyRequest): boolean {
  return request.headers['transfer-encoding'] !== undefined || (declaredLength(request) ?? 0) > 0
}

function declaredLength(request: FastifyRequest): number | null {
  const header = request.headers['content-length']
  return header === undefined ? null : Number(header)
}

function readBody(stream: IncomingMessage, declared: number | null, limit: number): Promise<Buffer> {
  const giveUpAt = limit + DISCARDED_BYTES_MAX
  if (declared !== null && declared > giveUpAt) return Promise.reject(tooLarge(declared, limit))
  const chunks: Buffer[] = []
  let received = 0
  const { promise, resolve, reject } = Promise.withResolvers<Buffer>()
  const onData = (chunk: Buffer): void => {
    received += chunk.length
    if (received <= limit) chunks.push(chunk)
    else chunks.length = 0
    if (received > giveUpAt) finish(tooLarge(declared ?? received, limit))
  }
  const onEnd = (): void => finish(received > limit ? tooLarge(declared ?? received, limit) : null)
  const onError = (): void => finish(badRequest('the body ended early'))
  const finish = (error: HttpError | null): void => {
    if (error === null) {
      resolve(Buffer.concat(chunks.splice(0)))
    } else {
      stream.off('data', onData).off('end', onEnd).off('error', onError).off('aborted', onError)
      stream.pause()
      reject(error)
    }
  }
  stream.on('data', onData).on('end', onEnd).on('error', onError).on('aborted', onError)
  return promise
}

function tooLarge(bytes: number, limit: number): HttpError {
  return new HttpError(
    'HTTP_TOO_LARGE',
    413,
    `Request body(${bytes} bytes) too large, max size: ${limit} bytes. See /openapi.json for the limits.`,
  )
}
