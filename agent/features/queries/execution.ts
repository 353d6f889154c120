import type { FastifyReply, FastifyRequest } from 'fastify'
import { isConsensusError, NO_LEADER_TEXT } from '../../../consensus/errors.ts'
import { ACL_NOT_FOUND } from '../../../runtime/consul-texts.ts'
import { badRequest, HttpError, notFound, refused } from '../../http/base/errors.ts'
import { leaderCall } from '../../http/base/leader-call.ts'
import { knownCaller } from '../../http/base/permissions.ts'
import { firstParam, parseBoolean } from '../../http/base/query.ts'
import { sendJson } from '../../http/base/replies.ts'
import { DATACENTER, serviceEntryJson } from '../../http/consul/json.ts'
import { catalogKnown } from '../../http/reads/catalog-reads.ts'
import { nodeAt } from '../../http/reads/near.ts'
import { readOptions, setReadHeaders } from '../../http/reads/read-options.ts'
import { markFiltered } from '../../http/reads/readable.ts'
import type { Queries } from './queries.ts'
import { NAME_CHARS_MAX, type PreparedQuery } from './query.ts'
import { demandToRead, NOT_FOUND, queriesJson } from './reads.ts'

/** GET /v1/query/NAME/execute */
export async function execute(queries: Queries, name: string, reply: FastifyReply): Promise<FastifyReply> {
  const { request } = reply
  const limit = limitOf(request)
  const wantsConnect = connectOf(request)
  const { query: stored } = await resolve(queries, name, reply)
  const Near = firstParam(request.query, 'near') || stored.Service.Near
  const query = {
    ...stored,
    Service: { ...stored.Service, Near, Connect: wantsConnect || stored.Service.Connect },
  }
  const run = () =>
    queries.run(query, {
      caller: knownCaller(request),
      source: () => nodeAt(queries.with.catalog, sourceAddress(request)),
      onHidden: () => markFiltered(reply),
    })
  let found = run()
  if (found === null || found.length === 0) {
    // The stored token may just have been made through another node, and this one may just have started.
    if (found === null) await request.server.access.catchUp(leaderCall(reply))
    await catalogKnown(queries.with, reply)
    found = run()
  }
  if (found === null)
    throw new HttpError(
      'HTTP_FORBIDDEN',
      403,
      `${ACL_NOT_FOUND}: the token that this query stores is not valid`,
    )
  return sendJson(request, reply, {
    Service: query.Service.Service,
    Nodes: (limit > 0 ? found.slice(0, limit) : found).map(serviceEntryJson),
    DNS: query.DNS,
    Datacenter: DATACENTER,
    Failovers: 0,
  })
}

/** GET /v1/query/NAME/explain */
export async function explain(queries: Queries, name: string, reply: FastifyReply): Promise<FastifyReply> {
  const { request } = reply
  const { query, isCurrent } = await resolve(queries, name, reply)
  demandToRead(request, query)
  const [Query] = await queriesJson(queries, request, [query], { isCurrent, ...leaderCall(reply) })
  return sendJson(request, reply, { Query })
}

/** Finds the query and sets the headers of the answer. @throws HttpError, ConsensusError */
async function resolve(
  queries: Queries,
  name: string,
  reply: FastifyReply,
): Promise<{ readonly query: PreparedQuery; readonly isCurrent: boolean }> {
  if (name === '') throw badRequest('Missing query ID or name')
  if (name.length > NAME_CHARS_MAX) throw badRequest(`the name is longer than ${NAME_CHARS_MAX} characters`)
  const isCurrent = await refresh(queries, reply)
  const query = queries.copy.table.resolve(name)
  if (query === 'template')
    throw refused('prepared query templates can only be resolved up by name, not by ID')
  if (query !== undefined) return { query, isCurrent }
  throw queries.isKnown ? notFound(NOT_FOUND) : new HttpError('HTTP_UNAVAILABLE', 500, NO_LEADER_TEXT)
}

/**
 * Brings the copy up to date, so that a query runs on any node once it is stored. Without a leader the copy counts as it is, as the
 * catalog does, unless the request says how fresh it must be. Answers whether a leader has confirmed it.
 */
async function refresh({ copy, with: { client } }: Queries, reply: FastifyReply): Promise<boolean> {
  const { consistency: asked, maxStaleMs } = readOptions(reply.request)
  const { leader, lastContactMs } = client.status()
  const isTooStale = maxStaleMs !== null && lastContactMs > maxStaleMs
  const isStrict = asked === 'consistent' || isTooStale
  const attempt = async (consistency: typeof asked): Promise<boolean> => {
    const result = await client.read(consistency, leaderCall(reply))
    copy.take(result.view, consistency !== 'stale')
    setReadHeaders(reply, { ...result, consistency, index: copy.index })
    return consistency !== 'stale'
  }
  if (isStrict) return attempt(isTooStale ? 'default' : asked)
  if (leader === null) return attempt('stale')
  return attempt(asked).catch((error: unknown) => {
    if (isConsensusError(error, 'CST_NO_LEADER')) return attempt('stale')
    throw error
  })
}

/** The header only changes an order, so it need not be trusted. */
function sourceAddress({ headers, ip }: FastifyRequest): string {
  return (
    String(headers['x-forwarded-for'] ?? ip ?? '')
      .split(',')[0]
      ?.trim() ?? ''
  )
}

function limitOf({ query }: FastifyRequest): number {
  const text = firstParam(query, 'limit') || '0'
  if (!/^[+-]?\d+$/.test(text)) throw refused(`Bad limit: ${JSON.stringify(text)} is no whole number`)
  return Number(text)
}

function connectOf({ query }: FastifyRequest): boolean {
  const connect = parseBoolean(firstParam(query, 'connect') || 'false')
  if (connect === null) throw refused("Error parsing 'connect' value: it must be true or false")
  return connect
}
