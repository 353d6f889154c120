import type { FastifyReply } from 'fastify'
import { callerOf, knownCaller, type Need } from '../base/permissions.ts'

/** Says in Consul's header that something was left out. Anonymous callers are not told, so that they cannot probe for names. */
export function markFiltered(reply: FastifyReply): void {
  if (callerOf(reply.request).kind !== 'anonymous') reply.header('x-consul-results-filtered-by-acls', 'true')
}

/** The items that the caller may read now. @throws HttpError if its token is no longer valid */
export function readable<T>(
  reply: FastifyReply,
  items: readonly T[],
  needOf: (item: T) => Need,
): readonly T[] {
  const caller = knownCaller(reply.request)
  if (caller.kind === 'open') return items
  const shown = items.filter((item) => caller.may(...needOf(item)))
  if (shown.length < items.length) markFiltered(reply)
  return shown
}
