import { Readable } from 'node:stream'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { clientSignal } from './replies.ts'

/** Silence after which a comment is sent, so that no proxy on the way takes the connection for dead. */
export const KEEP_ALIVE_MS = 15_000

/** One server-sent event. `id`: what a client sends back as `Last-Event-ID` to continue after it. */
interface StreamEvent {
  readonly event: string
  readonly id?: string
  /** Anything JSON can hold. */
  readonly data: unknown
}

/** The text of an event (HTML standard, §9.2.6). JSON has no line breaks, so its data is one line. */
export function eventText({ event, id, data }: StreamEvent): string {
  return `event: ${event}\n${id === undefined ? '' : `id: ${id}\n`}data: ${JSON.stringify(data)}\n\n`
}

/** `Last-Event-ID` of a client that connects again; undefined if it sends none. */
export function lastEventId({ headers }: FastifyRequest): string | undefined {
  const header = headers['last-event-id']
  return Array.isArray(header) ? header[0] : header
}

/** A comment, which clients ignore. */
export const KEEP_ALIVE_TEXT = ': keep-alive\n\n'

/** Bounds the open streams, and ends them when the server stops. */
interface StreamPlaces {
  readonly closing: AbortSignal
  enterStream(reply: FastifyReply, client: AbortSignal): void
}

declare module 'fastify' {
  interface FastifyInstance {
    /** For the routes of features, which have no context. */
    readonly streams: StreamPlaces
  }
}

/**
 * Sends texts as they come, at the pace of the client. It ends with the generator. A client that disconnects ends the generator.
 * HEAD gets only the type, and takes no place.
 * @param texts gets a signal that aborts when the client disconnects or the server stops
 * @throws HttpError 429 when all places are taken
 */
export function sendEventStream(
  reply: FastifyReply,
  places: StreamPlaces,
  texts: (signal: AbortSignal) => AsyncIterable<string>,
): FastifyReply {
  if (reply.request.method === 'HEAD') return reply.header('content-type', 'text/event-stream').send()
  const client = clientSignal(reply)
  places.enterStream(reply, client)
  const body = Readable.from(texts(AbortSignal.any([client, places.closing])), { objectMode: false })
  return (
    reply
      .header('content-type', 'text/event-stream')
      .header('cache-control', 'no-store')
      .header('x-accel-buffering', 'no')
      // Kept open, the idle connection would delay a server that stops.
      .header('connection', 'close')
      .send(body)
  )
}

/** Lets one loop wait for the next change. It remembers a wake-up that came while nobody waited. */
export class WakeUp {
  #isDue = false
  #resolve: (() => void) | null = null

  readonly wake = (): void => {
    this.#isDue = true
    this.#resolve?.()
  }

  /** Resolves with the next wake-up, after `timeoutMs`, or when `signal` aborts. */
  async wait(timeoutMs: number, signal: AbortSignal): Promise<void> {
    if (!this.#isDue && !signal.aborted) {
      const { promise, resolve } = Promise.withResolvers<void>()
      const finish = () => resolve()
      this.#resolve = finish
      const timer = setTimeout(finish, timeoutMs)
      signal.addEventListener('abort', finish, { once: true })
      await promise
      clearTimeout(timer)
      signal.removeEventListener('abort', finish)
      this.#resolve = null
    }
    this.#isDue = false
  }
}
