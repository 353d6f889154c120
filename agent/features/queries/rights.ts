import type { FastifyRequest } from 'fastify'
import type { StateView } from '../../../consensus/client.ts'
import { localRefusalOfRights } from '../../http/base/local-admin.ts'
import { knownCaller, type Need } from '../../http/base/permissions.ts'
import type { Caller } from '../../security/access/caller.ts'
import { type Definition, isNamed } from './query.ts'

/**
 * What a caller needs to store, replace or delete this query. Consul asks nothing for one without a name. But the id of a session is
 * no secret here, so anybody could use up the room for queries.
 */
export function needsToWrite(query: Definition, view: StateView): readonly Need[] {
  if (isNamed(query)) return [['query:write', query.Name]]
  const session = view.session(query.Session)
  // Without one, the query is refused as invalid.
  return session === undefined ? [] : [['session:write', session.node]]
}

/** What a caller needs to find this query in a list, or have it explained. Without a name, its id is all that guards it. */
export function needToRead(query: Definition): Need {
  return isNamed(query) ? ['query:read', query.Name] : ['acl:write']
}

/** As in Consul, whoever manages tokens sees every query. */
export function mayRead(caller: Caller, query: Definition): boolean {
  return caller.may('acl:write') || caller.may(...needToRead(query))
}

/** Whether the caller could make any token, so that a stored one gives it nothing new. */
export function maySeeTokens(request: FastifyRequest): boolean {
  const caller = knownCaller(request)
  return caller.kind === 'open'
    ? localRefusalOfRights(request, ['acl:write']) === null
    : caller.may('acl:write')
}
