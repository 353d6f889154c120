import { RESTORE_ROUTE, restoreFrom, SAVE_ACCESS } from '../../api/snapshot.ts'
import { refused } from '../../base/errors.ts'
import { leaderCall } from '../../base/leader-call.ts'
import { admitted } from '../../base/permissions.ts'
import { query } from '../../base/schemas.ts'
import type { HttpContext } from '../../collaborators.ts'
import { readOptions, setReadHeaders } from '../../reads/read-options.ts'
import type { RouteTable } from '../../route-table.ts'
import { READ_QUERY } from '../schemas.ts'

/** All keys as one archive: /v1/snapshot (Consul snapshot API, with our own state.bin). */
export function addSnapshotRoutes(routes: RouteTable, context: HttpContext): void {
  const { backups } = context
  const { stale, consistent } = READ_QUERY
  routes.add({
    method: 'GET',
    url: '/v1/snapshot',
    ...SAVE_ACCESS,
    summary: 'All keys, values and flags of one moment as an archive.',
    query: query({ stale, consistent }),
    responses: { 200: { description: 'A gzip-compressed tar', media: 'application/gzip' } },
    handler: async (request, reply) => {
      const { consistency } = readOptions(request)
      const options = leaderCall(reply)
      const saved = await backups.save(consistency, options)
      // The read may have brought newer rules with it.
      await admitted(request)
      const { knownLeader, lastContactMs, meta } = saved
      setReadHeaders(reply, { index: meta.index, knownLeader, lastContactMs, consistency })
      return reply.header('content-type', 'application/gzip').send(saved.open())
    },
  })
  routes.add({
    ...RESTORE_ROUTE,
    url: '/v1/snapshot',
    summary:
      'Replace all keys, values and flags by those of an archive. Locks and sessions stay as they are.',
    responses: {
      200: { description: 'Done' },
      409: 'Refused, with what to choose or do first',
      413: 'The archive is too large',
    },
    answer: async (_request, reply) => {
      await restoreFrom(reply, context, refused)
    },
  })
}
