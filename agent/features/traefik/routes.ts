import type { FastifyReply, FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { HttpError, notFound } from '../../http/base/errors.ts'
import { sendJsonText } from '../../http/base/replies.ts'
import { nullable } from '../../http/base/schemas.ts'
import type { StatusField } from '../../http/collaborators.ts'
import type { Routes } from '../../http/route-table.ts'
import type { ReloadableTraefik } from './reloadable-traefik.ts'

type TraefikView = Pick<ReloadableTraefik, 'document' | 'reason' | 'explain' | 'polls'>

const RETRY_AFTER_SECONDS = 2
const NOT_CONFIGURED = 'The provider is not configured'
const TextOrNull = nullable(Type.String())

/** Schema of the part of /api/v1/status about Traefik. */
const TraefikStatusSchema = Type.Object({
  ready: Type.Boolean(),
  reason: nullable(Type.String({ description: 'Why polls are answered with 503' })),
  etag: Type.String({ description: 'Of the document without ?local' }),
  problems: Type.Integer({ description: 'How many /api/v1/traefik/explain lists' }),
  held: Type.Integer({
    description: 'Load balancers that keep the servers they lost, because too many were lost at once',
  }),
  polls: Type.Array(
    Type.Object({
      address: Type.String(),
      local: TextOrNull,
      userAgent: Type.String(),
      time: Type.String(),
      status: Type.Integer(),
      bytes: Type.Integer(),
      etag: TextOrNull,
      count: Type.Integer(),
    }),
    { description: 'The last poll of each Traefik at this agent, the latest first' },
  ),
})

/** Schema of /api/v1/traefik/explain. */
const TraefikExplainSchema = Type.Object({
  ready: Type.Boolean(),
  reason: TextOrNull,
  etag: Type.String(),
  counts: Type.Object({ routers: Type.Integer(), services: Type.Integer(), servers: Type.Integer() }),
  held: Type.Array(Type.String()),
  gone: Type.Array(Type.String({ description: 'Services without instances whose routers stay for a while' })),
  withoutServer: Type.Array(Type.Object({ service: Type.String(), why: Type.String() }), {
    description: 'Load balancers whose instances all get no traffic',
  }),
  problems: Type.Array(Type.Unknown()),
  instances: Type.Optional(
    Type.Array(Type.Unknown(), { description: 'With ?service: every instance of it' }),
  ),
})

/** What /api/v1/status says about the document for Traefik; nothing if the provider is off. */
export function traefikStatus(traefik: TraefikView | null): StatusField {
  const read = (): unknown => {
    if (traefik === null) return undefined
    const { etag, problems, held } = traefik.explain()
    const reason = traefik.reason()
    const polls = traefik.polls.list()
    return { ready: reason === null, reason, etag, problems: problems.length, held: held.length, polls }
  }
  return { name: 'traefik', schema: TraefikStatusSchema, read }
}

/** The document that Traefik polls, and an explanation of it: /api/v1/traefik and /api/v1/traefik/explain. */
export function addTraefikRoutes(routes: Routes, node: string, view: TraefikView | null): void {
  const configured = (): TraefikView => {
    if (view === null) throw notFound('the traefik provider is not configured')
    return view
  }
  routes.add({
    method: 'GET',
    url: '/api/v1/traefik',
    permission: 'service:read',
    orPermission: 'traefik:read',
    summary: 'The dynamic configuration that Traefik polls (HTTP provider).',
    query: Type.Object({
      local: Type.Optional(
        Type.String({
          description: 'Node the poller runs on, for services with constellation.local-first; 1 = this one',
        }),
      ),
    }),
    responses: {
      200: { description: 'Dynamic configuration', json: Type.Object({}) },
      404: NOT_CONFIGURED,
      503: 'The view is not trustworthy yet; Traefik keeps what it has',
    },
    handler: (request, reply) => sendDocument(configured(), request, reply, node),
  })
  routes.add({
    method: 'GET',
    url: '/api/v1/traefik/explain',
    permission: 'service:read',
    summary:
      'What could not be turned into routes, and why; for one service, what became of each instance and label.',
    query: Type.Object({ service: Type.Optional(Type.String()) }),
    responses: { 200: { description: 'OK', json: TraefikExplainSchema }, 404: NOT_CONFIGURED },
    answer: (request) => {
      const traefik = configured()
      const { service } = request.query as { service?: string }
      const reason = traefik.reason()
      return { ready: reason === null, reason, ...traefik.explain(service) }
    },
  })
}

/** Answers one poll and notes it for /api/v1/status. `node`: name of this node, which `?local=1` means. */
function sendDocument(
  traefik: TraefikView,
  request: FastifyRequest,
  reply: FastifyReply,
  node: string,
): FastifyReply {
  const { local: asked } = request.query as { local?: string }
  const local = asked === '1' ? node : asked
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
  const { body, etag } = traefik.document(local)
  note({ status: 200, bytes: Buffer.byteLength(body), etag })
  // Never 304, because Traefik takes every status other than 200 for an error.
  return sendJsonText(reply.header('etag', etag), body)
}
