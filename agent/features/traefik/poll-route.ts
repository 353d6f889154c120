import type { Socket } from 'node:net'
import type { FastifyReply, FastifyRequest } from 'fastify'
import type { FrontProxy } from '../../../providers/traefik/front-proxy/front-proxy.ts'
import type { HeldPolls } from '../../../providers/traefik/polls/held-polls.ts'
import type { Poll } from '../../../providers/traefik/polls/polls.ts'
import { ALIASES_HEADER, APPLIED_NAME } from '../../../providers/traefik/targets/own-objects.ts'
import {
  type Additions,
  bodyWith,
  etagWith,
  joinedRoutes,
} from '../../../providers/traefik/view/additions.ts'
import { DurationError, parseGoDuration } from '../../../runtime/duration.ts'
import { onFirstUse } from '../../../runtime/on-first-use.ts'
import type { FeatureViews } from '../../contract/views.ts'
import type { ErrorAnswer } from '../../http/base/error-answers.ts'
import { badRequest, ClientGoneError, HttpError } from '../../http/base/errors.ts'
import { admitted, refusalOf } from '../../http/base/permissions.ts'
import { firstParam, hasParam } from '../../http/base/query.ts'
import { clientSignal, sendJsonBytes } from '../../http/base/replies.ts'
import { isUntrusted } from '../../http/base/untrusted.ts'
import { clientAddress } from '../../process/client-address.ts'
import { appliedRouter, pingPortOf } from './applied-route.ts'
import { lostHere } from './front-proxy/place.ts'
import { withoutNameClashes } from './name-clashes.ts'
import type { OwnTraefik } from './own-traefik.ts'
import {
  entryPointsOf,
  frontProxyOf,
  isLocal,
  isOnHostNetwork,
  isTraefik,
  loggingEntryPoints,
  providersOf,
  refusalFor,
  tokenStanding,
} from './poller.ts'
import type { ReloadableTraefik } from './reloadable-traefik.ts'
import { uiRouteFor } from './ui-route.ts'

const directModule = onFirstUse<typeof import('../../../providers/traefik/view/direct.ts')>(
  import.meta,
  '../../../providers/traefik/view/direct.ts',
)

/** What answers polls. */
export type Polled = Pick<
  ReloadableTraefik,
  'document' | 'latest' | 'reason' | 'polls' | 'settings' | 'hasZone' | 'resolvers'
> & {
  readonly held: Pick<HeldPolls, 'hold'>
  readonly own: OwnTraefik
}

const NO_ADDITIONS: Additions = { routes: null, certificates: null }
const RETRY_AFTER_SECONDS = 2
/** A longer `?wait` is shortened. */
const WAIT_MS_MAX = 60_000
/** How long a Traefik without `?wait` waits for the first document. It is below the default `pollTimeout`. */
const STARTING_MS = 3000

/** Answers the polls of Traefik, and notes each. */
export class PollRoute {
  readonly #node: string
  readonly #traefik: Polled
  readonly #views: FeatureViews
  /** The entity tag of the last document on each connection. Traefik sends no `If-None-Match`, but keeps its connection. */
  readonly #sent = new WeakMap<Socket, string>()
  readonly #watched = new WeakSet<Socket>()

  /** @param node name of this node, which `?local=1` means */
  constructor(node: string, traefik: Polled, views: FeatureViews) {
    this.#views = views
    this.#node = node
    this.#traefik = traefik
  }

  /** @throws HttpError 400 for a bad `?wait`, 403 if the right ended during the wait or the secret for keys is refused, 503 while there is no document */
  async answer(request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> {
    const traefik = this.#traefik
    const { socket } = request.raw
    const isPoll = countsAsPoll(request)
    const waitMs = isPoll ? waitOf(firstParam(request.query, 'wait')) : 0
    const isFromTraefik = isPoll && isTraefik(request.headers['user-agent'])
    const isOwn = isFromTraefik && isLocal(request)
    if (isOwn) this.#follow(reply)
    else if (isFromTraefik) traefik.own.askedRemotely()
    // A proxy that compresses marks the tag as weak.
    const had = request.headers['if-none-match']?.replace(/^W\//, '') ?? this.#sent.get(socket)
    // Traefik pauses longer after each 503, so it had better wait here for the first document.
    const before = this.#refusal(request)
    if (before?.statusCode === 503) await this.#hold(reply, null, waitMs || (isFromTraefik ? STARTING_MS : 0))
    else if (before === null && had !== undefined && waitMs > 0) {
      await traefik.latest(this.#variant(request))
      await this.#hold(reply, had, waitMs)
    }
    if (this.#refusal(request) === null) await traefik.latest(this.#variant(request))
    const refusal = this.#refusal(request)
    if (refusal?.statusCode === 503) reply.header('retry-after', String(RETRY_AFTER_SECONDS))
    if (refusal !== null) throw refusal
    const routes = traefik.document(this.#variant(request), waitMs > 0)
    const additions = this.#additions(request, routes)
    const etag = etagWith(routes.etag, additions)
    const pingPort = pingPortOf(request)
    const marked = pingPort === null ? null : routes.bodyWithRouter(APPLIED_NAME, appliedRouter(routes.etag))
    const body = bodyWith(marked ?? routes.body, additions)
    const bytes = body.length
    if (additions.certificates !== null) reply.header('cache-control', 'no-store')
    this.#note(request, { status: 200, bytes, etag: routes.etag, ...(marked && pingPort && { pingPort }) })
    if (isOwn) traefik.own.answered(keyOf(reply), { bytes, isComplete: this.#lack(request) === null })
    // A Traefik that was never refused keeps its connection, so its polls do not speak for another one at its address.
    if (isFromTraefik && !this.#sent.has(socket)) traefik.own.refusals.end(clientAddress(socket))
    if (isPoll) this.#sent.set(socket, etag)
    // Never 304, because Traefik takes every status other than 200 for an error.
    return sendJsonBytes(reply.header('etag', etag), body)
  }

  /** Notes a poll that gets no document, also one that was refused before `answer`. */
  failed(reply: FastifyReply, answer: ErrorAnswer): void {
    const { request } = reply
    const { own } = this.#traefik
    this.#note(request, { status: answer.status, bytes: 0, etag: null })
    if (!countsAsPoll(request) || !isTraefik(request.headers['user-agent'])) return
    this.#sent.delete(request.raw.socket)
    if (answer.status < 500) own.refused(keyOf(reply), refusalFor(request, answer))
    else own.polls.failed(keyOf(reply))
  }

  /** Why this poller gets no document; null if it gets one. After a boot, a part is better for the Traefik of this host than nothing. */
  #refusal(request: FastifyRequest): HttpError | null {
    const refusal = this.#views.traefikAdditions?.refusal(request) ?? null
    if (refusal !== null) return refusal
    const lack = this.#lack(request)
    if (lack === null || (this.#traefik.own.servesAlone && isLocal(request))) return null
    return new HttpError('HTTP_UNAVAILABLE', 503, lack)
  }

  /** Why the document for this poller is not whole; null if it is. */
  #lack(request: FastifyRequest): string | null {
    return this.#traefik.reason() ?? this.#views.traefikAdditions?.lack(request) ?? null
  }

  #additions(request: FastifyRequest, document: ReturnType<Polled['document']>): Additions {
    const { routes, certificates } = this.#views.traefikAdditions?.of(request) ?? NO_ADDITIONS
    const entryPoints = entryPointsOf(request)
    const poller = { isOnHostNetwork: isOnHostNetwork(request), entryPoints }
    const logins = this.#views.logins?.additions(document, poller, pingPortOf(request) !== null) ?? null
    const added = [logins, routes, uiRouteFor(request, this.#traefik)].reduce(joinedRoutes)
    const direct = reachesContainers(request) ? this.#views.directRoutes?.current() : null
    const joined = direct ? directModule().withDirectPlaces(document.objects, direct, added) : added
    const proxy = this.#admittedProxy(request)
    if (entryPoints === undefined) return { routes: joined, certificates, proxy }
    const all = withoutNameClashes(document.objects, entryPoints.join(' '), joined)
    const log = this.#sendsRequests(request) ? this.#views.requestLog?.() : null
    return { routes: log?.additions(document.parts, all) ?? all, certificates, proxy }
  }

  /** Returns the proxy that the poller runs behind, without the addresses that other containers have or may get. */
  #admittedProxy(request: FastifyRequest): FrontProxy | null {
    const proxy = frontProxyOf(request)
    if (proxy === null || !isOnHostNetwork(request)) return proxy
    const lost = lostHere(proxy, this.#views)
    return { ...proxy, addresses: proxy.addresses.filter((each) => !lost.includes(each)) }
  }

  /** Without the secret, its access log would be refused. */
  #sendsRequests(request: FastifyRequest): boolean {
    return loggingEntryPoints(request) !== undefined && this.#keys(request) === 'valid'
  }

  #keys(request: FastifyRequest): Poll['keys'] {
    return this.#views.traefikAdditions?.keys(request) ?? 'none'
  }

  #variant(request: FastifyRequest): string | undefined {
    const local = firstParam(request.query, 'local')
    // The Traefik of this host prefers its zone without a change of its static configuration.
    if (local === undefined && this.#traefik.hasZone && isLocal(request)) return this.#node
    return local === '1' ? this.#node : local
  }

  #note(request: FastifyRequest, answer: Pick<Poll, 'status' | 'bytes' | 'etag' | 'pingPort'>): void {
    if (!countsAsPoll(request)) return
    const [providers, entryPoints, proxy] = [
      providersOf(request),
      entryPointsOf(request),
      frontProxyOf(request),
    ]
    this.#traefik.polls.note({
      ...(providers && { providers }),
      ...(entryPoints && { entryPoints }),
      ...(proxy && { proxy }),
      ...(this.#sendsRequests(request) && { sendsRequests: true }),
      ...(ALIASES_HEADER.toLowerCase() in request.headers && { deletesAliases: true }),
      isOnHostNetwork: isOnHostNetwork(request),
      ...(!isLocal(request) && isTraefik(request.headers['user-agent']) && { isRemote: true }),
      address: request.ip,
      local: this.#variant(request) ?? null,
      userAgent: request.headers['user-agent'] ?? '',
      waits: hasParam(request.query, 'wait'),
      token: tokenStanding(request),
      keys: this.#keys(request),
      ...answer,
    })
  }

  /** Follows the connection of the Traefik on this host. */
  #follow(reply: FastifyReply): void {
    const { own } = this.#traefik
    const { socket } = reply.request.raw
    own.asked(keyOf(reply))
    if (this.#watched.has(socket)) return
    this.#watched.add(socket)
    const key = keyOf(reply)
    socket.once('close', () => {
      if (key === socket || !reply.raw.writableEnded)
        own.polls.closed(key, socket.readableEnded || socket.errored !== null)
    })
  }

  /** Waits for a document with another entity tag than this one. */
  async #hold(reply: FastifyReply, etag: string | null, waitMs: number): Promise<void> {
    if (waitMs === 0) return
    const traefik = this.#traefik
    const { request } = reply
    const local = this.#variant(request)
    const client = clientSignal(reply)
    const refused = new AbortController()
    const unwatch = request.server.access.onChange(() => {
      if (refusalOf(request) !== null) refused.abort()
    })
    const etagNow = (): string | null => {
      if (this.#refusal(request) !== null) return null
      // Any document is news to this poller, and the first one is better rendered with pauses.
      if (etag === null) return ''
      const document = traefik.document(local, true)
      return etagWith(document.etag, this.#additions(request, document))
    }
    const variant = [
      etag === null,
      isLocal(request),
      isOnHostNetwork(request),
      reachesContainers(request),
      pingPortOf(request) !== null,
      this.#keys(request),
      uiRouteFor(request, traefik)?.tag,
      loggingEntryPoints(request),
      entryPointsOf(request),
      JSON.stringify(frontProxyOf(request)),
      request.raw.socket.localAddress,
      request.raw.socket.localPort,
      local,
    ].join(' ')
    await traefik.held.hold({ variant, etagNow, etag, waitMs }, AbortSignal.any([client, refused.signal]))
    unwatch()
    if (client.aborted) throw new ClientGoneError()
    await admitted(request)
  }
}

/** A visitor arrives from the address of Traefik, and must not change what the agent knows about that Traefik. */
function countsAsPoll(request: FastifyRequest): boolean {
  return request.method === 'GET' && !isUntrusted(request)
}

/** Only a Traefik gets the addresses of this host's containers, so that the document is the same on all nodes for whoever compares them. */
function reachesContainers(request: FastifyRequest): boolean {
  return isTraefik(request.headers['user-agent']) && isOnHostNetwork(request)
}

/** The connection of a poll. A proxy that opens one for each request counts as having one. */
function keyOf({ raw, request }: FastifyReply): Socket | string {
  return raw.shouldKeepAlive ? request.raw.socket : clientAddress(request.raw.socket)
}

function waitOf(text: string | undefined): number {
  try {
    return Math.min(Math.max(parseGoDuration(text ?? '0'), 0), WAIT_MS_MAX)
  } catch (error) {
    if (!(error instanceof DurationError)) throw error
    throw badRequest(`wait is not a duration: ${JSON.stringify(text)}; write one such as 4s`)
  }
}
