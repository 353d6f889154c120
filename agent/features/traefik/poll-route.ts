import type { Socket } from 'node:net'
import type { FastifyReply, FastifyRequest } from 'fastify'
import type { HeldPolls } from '../../../providers/traefik/held-polls.ts'
import { DurationError, parseGoDuration } from '../../../runtime/duration.ts'
import { badRequest, ClientGoneError, HttpError } from '../../http/base/errors.ts'
import { admitted, refusalOf } from '../../http/base/permissions.ts'
import { clientSignal, sendJsonText } from '../../http/base/replies.ts'
import type { ReloadableTraefik } from './reloadable-traefik.ts'

/** What answers polls. */
export type Polled = Pick<ReloadableTraefik, 'document' | 'reason' | 'polls'> & {
  readonly held: Pick<HeldPolls, 'hold'>
}

const RETRY_AFTER_SECONDS = 2
/** A longer `?wait` is shortened. */
const WAIT_MS_MAX = 60_000

/** Answers the polls of Traefik, and notes each for /api/v1/status. */
export class PollRoute {
  readonly #node: string
  readonly #traefik: Polled
  /** The entity tag of the last document on each connection. Traefik sends no `If-None-Match`, but keeps its connection. */
  readonly #sent = new WeakMap<Socket, string>()

  /** @param node name of this node, which `?local=1` means */
  constructor(node: string, traefik: Polled) {
    this.#node = node
    this.#traefik = traefik
  }

  /** @throws HttpError 400 for a bad `?wait`, 403 if the right ended during the wait, 503 while there is no document */
  async answer(request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> {
    const traefik = this.#traefik
    const { local: asked, wait } = request.query as { local?: string; wait?: string }
    const local = asked === '1' ? this.#node : asked
    const waitMs = request.method === 'GET' ? waitOf(wait) : 0
    if (waitMs > 0) await this.#hold(reply, local, waitMs)
    const note = (answer: { status: number; bytes: number; etag: string | null }): void => {
      if (request.method !== 'GET') return
      const userAgent = request.headers['user-agent'] ?? ''
      traefik.polls.note({ address: request.ip, local: local ?? null, userAgent, ...answer })
    }
    const reason = traefik.reason()
    if (reason !== null) {
      note({ status: 503, bytes: 0, etag: null })
      reply.header('retry-after', String(RETRY_AFTER_SECONDS))
      throw new HttpError('HTTP_UNAVAILABLE', 503, reason)
    }
    const { body, etag } = traefik.document(local, waitMs > 0)
    note({ status: 200, bytes: Buffer.byteLength(body), etag })
    if (request.method === 'GET') this.#sent.set(request.raw.socket, etag)
    // Never 304, because Traefik takes every status other than 200 for an error.
    return sendJsonText(reply.header('etag', etag), body)
  }

  /** Also waits while there is no document yet, because Traefik pauses longer after each 503. */
  async #hold(reply: FastifyReply, local: string | undefined, waitMs: number): Promise<void> {
    const traefik = this.#traefik
    const { request } = reply
    // A proxy that compresses marks the tag as weak.
    const etag = request.headers['if-none-match']?.replace(/^W\//, '') ?? this.#sent.get(request.raw.socket)
    if (etag === undefined && traefik.reason() === null) return
    const client = clientSignal(reply)
    const refused = new AbortController()
    const unwatch = request.server.access.onChange(() => {
      if (refusalOf(request) !== null) refused.abort()
    })
    const etagNow = () => (traefik.reason() === null ? traefik.document(local, true).etag : null)
    await traefik.held.hold(
      { variant: local ?? '', etagNow, etag: etag ?? null, waitMs },
      AbortSignal.any([client, refused.signal]),
    )
    unwatch()
    if (client.aborted) throw new ClientGoneError()
    await admitted(request)
  }
}

function waitOf(text: string | undefined): number {
  try {
    return Math.min(Math.max(parseGoDuration(text ?? '0'), 0), WAIT_MS_MAX)
  } catch (error) {
    if (!(error instanceof DurationError)) throw error
    throw badRequest(`wait is not a duration: ${JSON.stringify(text)}; write one such as 4s`)
  }
}
