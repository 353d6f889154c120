import type { FastifyReply } from 'fastify'
import type { Session } from '../../../../consensus/client.ts'
import { leaderCall } from '../../base/leader-call.ts'
import { demand, knownCaller, type Need } from '../../base/permissions.ts'
import type { HttpContext } from '../../collaborators.ts'

/**
 * What the caller needs to use these sessions, by their ids. An id is no secret: whoever reads a locked key sees it. A
 * session that does not exist needs nothing, so that its client gets the usual answer and makes a new one.
 * @throws ConsensusError, HttpError 403 if the token is no longer valid
 */
export async function sessionNeeds(
  context: HttpContext,
  reply: FastifyReply,
  ids: readonly string[],
): Promise<ReadonlyMap<string, Need>> {
  if (ids.length === 0 || knownCaller(reply.request).kind === 'open') return new Map()
  const sessions = await findSessions(context, reply, ids)
  return new Map(sessions.map(({ id, node }) => [id, ['session:write', node]]))
}

/** The session with this id, if there is one. @throws HttpError 403 unless the caller may write the sessions of its node */
export async function ownSession(
  context: HttpContext,
  reply: FastifyReply,
  id: string,
): Promise<Session | undefined> {
  const [session] = await findSessions(context, reply, [id])
  if (session !== undefined) demand(reply.request, [['session:write', session.node]])
  return session
}

async function findSessions(
  { consensus }: HttpContext,
  reply: FastifyReply,
  ids: readonly string[],
): Promise<readonly Session[]> {
  const local = await consensus.read('stale')
  // A session never changes, so the leader is asked only about one that this node does not know.
  const knowsAll = ids.every((id) => local.view.session(id) !== undefined)
  const { view } = knowsAll ? local : await consensus.read('default', leaderCall(reply))
  return ids.flatMap((id) => view.session(id) ?? [])
}
