import { withChosenSettings } from '../../../settings/restore.ts'
import { ARCHIVE_BYTES_MAX } from '../../../snapshot/archive.ts'
import { ArchiveError } from '../../../snapshot/errors.ts'
import { streamBody } from '../../base/body.ts'
import { badRequest, refused } from '../../base/errors.ts'
import { leaderCall } from '../../base/leader-call.ts'
import { firstParam } from '../../base/query.ts'
import { clientSignal, sendEmpty } from '../../base/replies.ts'
import { query } from '../../base/schemas.ts'
import type { HttpContext } from '../../collaborators.ts'
import { readOptions, setReadHeaders } from '../../reads/read-options.ts'
import type { RouteTable } from '../../route-table.ts'
import { ERRORS, READ_QUERY } from '../schemas.ts'

/** All keys as one archive: /v1/snapshot (Consul snapshot API, with our own state.bin). */
export function addSnapshotRoutes(routes: RouteTable, context: HttpContext): void {
  const { backups } = context
  const { stale, consistent } = READ_QUERY
  routes.add({
    method: 'GET',
    url: '/v1/snapshot',
    permission: 'operator:read',
    andPermissions: ['key:read', 'node:read', 'service:read', 'acl:read'],
    tag: 'snapshot',
    summary: 'All keys, values and flags of one moment as an archive.',
    query: query({ stale, consistent }),
    responses: {
      200: { description: 'A gzip-compressed tar', media: 'application/gzip' },
      ...ERRORS,
    },
    handler: async (request, reply) => {
      const { consistency } = readOptions(request)
      const options = leaderCall(reply)
      const saved = await backups.save(consistency, options)
      const { knownLeader, lastContactMs, meta } = saved
      setReadHeaders(reply, { index: meta.index, knownLeader, lastContactMs, consistency })
      return reply.header('content-type', 'application/gzip').send(saved.open())
    },
  })
  routes.add({
    method: 'PUT',
    url: '/v1/snapshot',
    permission: 'operator:write',
    andPermissions: ['key:write', 'node:write', 'service:write', 'acl:write'],
    tag: 'snapshot',
    summary:
      'Replace all keys, values and flags by those of an archive. Locks and sessions stay as they are.',
    query: query({ settings: 'keep: the settings of the cluster stay; restore: those of the archive count' }),
    responses: {
      200: { description: 'Done' },
      409: { description: 'An archive of another cluster would change settings', media: 'text/plain' },
      413: { description: 'The archive is too large', media: 'text/plain' },
      ...ERRORS,
    },
    bodyLimit: ARCHIVE_BYTES_MAX,
    streamsBody: true,
    handler: async (request, reply) => {
      const choice = firstParam(request.query, 'settings')
      if (choice !== undefined && choice !== 'keep' && choice !== 'restore')
        throw badRequest('settings must be keep or restore')
      try {
        const signal = clientSignal(reply)
        await streamBody(request, (body) =>
          backups.restore(body, signal, request.trail?.applied, (archive) =>
            withChosenSettings(archive, choice, context.consensus),
          ),
        )
      } catch (error) {
        throw error instanceof ArchiveError ? refused(error.message) : error
      }
      return sendEmpty(reply)
    },
  })
}
