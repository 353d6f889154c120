import type { ServerResponse } from 'node:http'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { Counter, Registry } from 'prom-client'
import { MetricGroup } from '../../../runtime/metrics.ts'
import { HttpError } from './errors.ts'

interface TransferLimits {
  /** Memory for answers that clients have not read yet, and as much for bodies that they are sending. */
  readonly transferBytesMax: number
  /** How long a client may take nothing of an answer. */
  readonly stalledMsMax: number
}

/** The system takes a smaller answer at once, whether the client reads it or not. */
const LARGE_BYTES = 64 * 1024

/**
 * Bounds the memory of what is on its way. Otherwise a few clients that ask for all keys and do not read, or many that send
 * slowly, could take all memory of the host. Streams need no bound: they wait for their clients.
 */
export function limitTransfers(
  app: FastifyInstance,
  limits: TransferLimits,
  { metrics }: { readonly metrics: Registry },
): void {
  const answers = new UnreadAnswers(limits, metrics)
  let receiving = 0
  app.addHook('preParsing', (request, { raw }, _payload, done) => {
    const bytes = bodyBytesMax(request)
    // The client may have gone while its request was held, and then no `close` would give the bytes back.
    if (bytes === 0 || raw.destroyed) return done()
    if (receiving + bytes > limits.transferBytesMax)
      throw new HttpError('HTTP_UNAVAILABLE', 503, 'Too much is being sent to this node at once')
    receiving += bytes
    raw.on('close', () => {
      receiving -= bytes
    })
    done()
  })
  app.addHook('onSend', (_request, { raw }, payload, done) => {
    if (Buffer.isBuffer(payload) && payload.length >= LARGE_BYTES && !raw.destroyed) answers.add(raw, payload)
    done()
  })
}

/** How much of its body a request may bring into memory. */
function bodyBytesMax(request: FastifyRequest): number {
  const { method, headers } = request
  if (method === 'GET' || method === 'HEAD') return 0
  const { bodyLimit = 0, config } = request.routeOptions
  if (config.streamsBody === true) return 0
  if (headers['transfer-encoding'] !== undefined) return bodyLimit
  return Math.min(Number(headers['content-length'] ?? 0), bodyLimit)
}

class UnreadAnswers {
  readonly #limits: TransferLimits
  readonly #dropped: Counter
  /** The oldest first. Several clients may get the same bytes. */
  readonly #readers = new Map<Buffer, Set<ServerResponse>>()
  #bytes = 0

  constructor(limits: TransferLimits, metrics: Registry) {
    this.#limits = limits
    const http = new MetricGroup(metrics, 'constellation_http_')
    http.readGauge(
      'unread_bytes',
      'Bytes of large answers that clients have not read yet.',
      () => this.#bytes,
    )
    this.#dropped = http.counter(
      'unread_answers_total',
      'Answers given up because their clients did not read them.',
    )
  }

  add(response: ServerResponse, answer: Buffer): void {
    if (!this.#readers.has(answer)) {
      this.#readers.set(answer, new Set())
      this.#bytes += answer.length
    }
    this.#readers.get(answer)?.add(response)
    const { socket } = response
    const { stalledMsMax, transferBytesMax } = this.#limits
    response.setTimeout(stalledMsMax, () => this.#drop(response, answer))
    response.once('close', () => {
      this.#forget(response, answer)
      // Node sets the time for an idle connection, but none for one with more requests under way.
      if (socket?.timeout === stalledMsMax) socket.setTimeout(0)
    })
    for (const [oldest, readers] of this.#readers) {
      if (this.#bytes <= transferBytesMax || oldest === answer) break
      for (const reader of readers) this.#drop(reader, oldest)
    }
  }

  #drop(response: ServerResponse, answer: Buffer): void {
    this.#dropped.inc()
    this.#forget(response, answer)
    response.destroy()
  }

  #forget(response: ServerResponse, answer: Buffer): void {
    const readers = this.#readers.get(answer)
    readers?.delete(response)
    if (readers?.size === 0 && this.#readers.delete(answer)) this.#bytes -= answer.length
  }
}
