import { randomUUID } from 'node:crypto'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { isAgentSession, type Session, type StateView } from '../../../../consensus/client.ts'
import { PERMISSION_DENIED } from '../../../../runtime/consul-texts.ts'
import { validateSessionChecks } from '../../../cluster/session-invalidation/session-checks.ts'
import { bodyBytes, bodyJson } from '../../base/body.ts'
import { badRequest, HttpError, notFound, refused } from '../../base/errors.ts'
import { Fields } from '../../base/fields.ts'
import { leaderCall } from '../../base/leader-call.ts'
import { demand, knownCaller } from '../../base/permissions.ts'
import { namedTail } from '../../base/raw-path.ts'
import { renderJson } from '../../base/replies.ts'
import { query } from '../../base/schemas.ts'
import type { HttpContext } from '../../collaborators.ts'
import { requestFilter, type WireFilter } from '../../filter/request-filter.ts'
import { type DecisionQuery, readDecisions } from '../../reads/decision-reads.ts'
import { readable } from '../../reads/readable.ts'
import type { RouteTable } from '../../route-table.ts'
import { SESSION } from '../filter-shapes.ts'
import {
  DONE,
  FILTER_QUERY,
  READ_QUERY,
  SessionRequestSchema,
  SessionSchema,
  WRITE_ERRORS,
} from '../schemas.ts'
import { parseSession } from './session-definition.ts'
import { ownSession } from './session-permissions.ts'

const NANOSECONDS_PER_MS = 1e6

/** Sessions, which hold locks: /v1/session/* (Consul session API). */
export function addSessionRoutes(routes: RouteTable, context: HttpContext): void {
  routes.add({
    method: 'PUT',
    url: '/v1/session/create',
    permission: 'session:write',
    rules: 'with-proposal',
    resource: 'demanded',
    summary:
      'Create a session. Without a body it belongs to this node and ends when it is destroyed or the node fails.',
    body: SessionRequestSchema,
    responses: { 200: { description: 'Its id', json: Type.Object({ ID: Type.String() }) }, ...WRITE_ERRORS },
    answer: (request, reply) => create(context, request, reply),
  })
  routes.add({
    method: 'PUT',
    url: '/v1/session/destroy/*',
    wildcard: 'id',
    permission: 'session:write',
    rules: 'with-proposal',
    resource: 'demanded',
    summary: 'End a session, known or not. The keys it holds are unlocked or deleted.',
    responses: { 200: DONE },
    answer: async (request, reply) => {
      const id = namedTail(request, 'session')
      refuseAgentSession(await ownSession(context, reply, id))
      await context.consensus.propose({ type: 'session.destroy', id }, leaderCall(reply))
      return true
    },
  })
  routes.add({
    method: 'PUT',
    url: '/v1/session/renew/*',
    wildcard: 'id',
    permission: 'session:write',
    rules: 'own-copy',
    resource: 'demanded',
    summary: 'Give a session its full time again.',
    responses: {
      200: { description: 'The session', json: Type.Array(SessionSchema) },
      404: 'No such session',
    },
    answer: async (request, reply) => {
      const id = namedTail(request, 'session')
      if (!knownCaller(request).may('session:write')) await ownSession(context, reply, id)
      const session = await context.consensus.renewSession(id, leaderCall(reply))
      if (session === null) throw notFound(`Session id '${id}' not found`)
      return [sessionJson(session)]
    },
  })
  addReads(routes, context)
}

function addReads(routes: RouteTable, context: HttpContext): void {
  const read = (
    spec: { url: string; wildcard?: string; summary: string; query?: Readonly<Record<string, string>> },
    decisions: (request: FastifyRequest, reply: FastifyReply) => DecisionQuery,
  ): void =>
    routes.add({
      method: 'GET',
      ...spec,
      permission: 'session:read',
      resource: 'filtered',
      query: query({ ...READ_QUERY, ...spec.query }),
      responses: { 200: { description: 'Sessions', json: Type.Array(SessionSchema) } },
      handler: async (request, reply) => {
        const body = await readDecisions(context, request, reply, decisions(request, reply))
        return reply.header('content-type', 'application/json').send(body)
      },
    })

  read(
    {
      url: '/v1/session/info/*',
      wildcard: 'id',
      summary: 'One session, or an empty list. Blocks with ?index.',
    },
    (request, reply) => {
      const id = namedTail(request, 'session')
      const found = (view: StateView): readonly Session[] => {
        const session = view.session(id)
        return session === undefined ? [] : [session]
      }
      // A session never changes until it ends, so other sessions need not wake a client that waits for the end.
      const index = (view: StateView) => view.session(id)?.modifyIndex ?? view.sessionsIndex
      return sessionsQuery(reply, found, { index })
    },
  )
  read(
    {
      url: '/v1/session/node/*',
      wildcard: 'node',
      summary: 'The sessions of a node. Blocks with ?index.',
    },
    (request, reply) => {
      const node = namedTail(request, 'node name').toLowerCase()
      return sessionsQuery(reply, (view) =>
        usersSessions(view).filter((session) => session.node.toLowerCase() === node),
      )
    },
  )
  read(
    {
      url: '/v1/session/list',
      summary: 'Every session of a client. Blocks with ?index.',
      query: FILTER_QUERY,
    },
    (request, reply) => sessionsQuery(reply, usersSessions, { matches: requestFilter(request, SESSION) }),
  )
}

function usersSessions(view: StateView): readonly Session[] {
  return view.sessions().filter((session) => !isAgentSession(session))
}

/** @throws HttpError 403 for the session of an agent: without it, its leases would go to another node while it still acts on them. */
function refuseAgentSession(session: Session | undefined): void {
  if (session === undefined || !isAgentSession(session)) return
  const why = `this session holds the leases of ${session.node}; \`constellation drain\` gives them to others`
  throw new HttpError('HTTP_FORBIDDEN', 403, `${PERMISSION_DENIED}: ${why}`)
}

function sessionsQuery(
  reply: FastifyReply,
  find: (view: StateView) => readonly Session[],
  options: { readonly index?: (view: StateView) => number; readonly matches?: WireFilter } = {},
): DecisionQuery {
  const { index = (view) => view.sessionsIndex, matches = () => true } = options
  const shown = (view: StateView) => readable(reply, find(view), ({ node }) => ['session:read', node])
  const text = (view: StateView): string =>
    renderJson(reply.request, shown(view).map(sessionJson).filter(matches))
  return {
    selector: { kind: 'sessions' },
    index,
    fingerprint: text,
    body: (view) => Buffer.from(text(view)),
  }
}

/** Consul's JSON of a session. The TTL is repeated as it was written, because clients parse it to know when to renew. */
function sessionJson(session: Session): Record<string, unknown> {
  const { nodeChecks, serviceChecks } = session
  return {
    ID: session.id,
    Name: session.name,
    Node: session.node,
    LockDelay: Math.round(session.lockDelayMs * NANOSECONDS_PER_MS),
    Behavior: session.behavior,
    TTL: session.ttl,
    NodeChecks: nodeChecks,
    ServiceChecks: serviceChecks?.map(({ id, namespace }) => ({ ID: id, Namespace: namespace })) ?? null,
    CreateIndex: session.createIndex,
    ModifyIndex: session.modifyIndex,
  }
}

async function create(context: HttpContext, request: FastifyRequest, reply: FastifyReply): Promise<object> {
  const isEmpty = bodyBytes(request).toString('utf8').trim() === ''
  const body = isEmpty ? {} : bodyJson(request)
  const { catalog, config, quota, membership } = context
  const spec = parseSession(new Fields(body, 'the body'), membership.local().name, config.sessions)
  demand(request, [['session:write', spec.node]])
  if (isAgentSession(spec))
    throw badRequest(`The agents name their own sessions "${spec.name}": choose another name`)
  const fault = validateSessionChecks(spec, catalog)
  if (fault !== null) throw refused(fault)
  const session = { ...spec, id: randomUUID() }
  const result = await quota.propose({ type: 'session.create', session }, leaderCall(reply))
  if (result.error !== undefined) throw refused(result.error)
  return { ID: session.id }
}
