import type { FastifyReply, FastifyRequest } from 'fastify'
import { notFound } from '../../http/base/errors.ts'
import { LEADER_WAIT_MS } from '../../http/base/leader-call.ts'
import { denied, knownCaller } from '../../http/base/permissions.ts'
import { renderJson, sendJsonBytes } from '../../http/base/replies.ts'
import { readDecisions } from '../../http/reads/decision-reads.ts'
import { readOptions } from '../../http/reads/read-options.ts'
import { markFiltered } from '../../http/reads/readable.ts'
import { HIDDEN } from '../../security/access/state/records.ts'
import type { Queries } from './queries.ts'
import { isNamed, type PreparedQuery } from './query.ts'
import { mayRead, maySeeTokens, needToRead } from './rights.ts'
import type { QueryTable } from './table.ts'

export const NOT_FOUND = 'Query not found'

/** GET /v1/query */
export function list(queries: Queries, request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> {
  return sendBlocking(queries, reply, ({ all }) => {
    const caller = knownCaller(request)
    if (all.some((query) => isNamed(query) && !mayRead(caller, query))) markFiltered(reply)
    return all.filter((query) => mayRead(caller, query))
  })
}

/** GET /v1/query/ID. Whoever knows the id of a query without a name may read it. */
export function read(queries: Queries, id: string, reply: FastifyReply): Promise<FastifyReply> {
  return sendBlocking(queries, reply, (table) => {
    const query = table.withId(id)
    if (query === undefined) throw notFound(NOT_FOUND)
    if (isNamed(query)) demandToRead(reply.request, query)
    return [query]
  })
}

/** @throws HttpError 403 */
export function demandToRead(request: FastifyRequest, query: PreparedQuery): void {
  const caller = knownCaller(request)
  if (!mayRead(caller, query)) throw denied(caller, needToRead(query))
}

/**
 * Consul's JSON of queries, with their tokens if the caller may see them. `isCurrent`: a leader has confirmed the queries.
 * @throws ConsensusError as `read`
 */
export async function queriesJson(
  { tokens }: Queries,
  request: FastifyRequest,
  shown: readonly PreparedQuery[],
  { isCurrent, signal }: { readonly isCurrent: boolean; readonly signal: AbortSignal },
): Promise<readonly object[]> {
  if (isCurrent && maySeeTokens(request)) await tokens.catchUp(shown, { signal, timeoutMs: LEADER_WAIT_MS })
  const showsTokens = maySeeTokens(request)
  return shown.map((query) => {
    const { ID, Name, Session, tokenHash, Template, Service, DNS, CreateIndex, ModifyIndex } = query
    const secret = showsTokens && tokenHash !== '' ? tokens.secretOf(query) : undefined
    if (secret !== undefined) request.trail?.showSecret()
    const Token = secret ?? (tokenHash === '' ? '' : HIDDEN)
    return { ID, Name, Session, Token, Template, Service, DNS, CreateIndex, ModifyIndex }
  })
}

async function sendBlocking(
  queries: Queries,
  reply: FastifyReply,
  choose: (table: QueryTable) => readonly PreparedQuery[],
): Promise<FastifyReply> {
  const { request } = reply
  const { copy, prefix } = queries
  const isCurrent = readOptions(request).consistency !== 'stale'
  const context = { consensus: queries.with.client, parking: request.server.parking }
  const body = await readDecisions(context, request, reply, {
    selector: { kind: 'prefix', prefix },
    index(view) {
      copy.take(view, isCurrent)
      return copy.index
    },
    body(view) {
      copy.take(view, isCurrent)
      const { table } = copy
      return async (signal) => {
        const json = await queriesJson(queries, request, choose(table), { isCurrent, signal })
        return Buffer.from(renderJson(request, json))
      }
    },
  })
  return sendJsonBytes(reply, body as Buffer)
}
