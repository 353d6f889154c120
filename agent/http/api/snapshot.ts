import type { FastifyReply, FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import type { CallOptions } from '../../../consensus/client.ts'
import { parseClusterKey } from '../../../discovery/mesh/handshake/cluster-key.ts'
import { ARCHIVE_BYTES_MAX } from '../../cluster/snapshot/archive.ts'
import type { RestoreCall } from '../../cluster/snapshot/backups.ts'
import { type Choice, type Choices, OLD_KEY_HEADER, OUTCOMES } from '../../cluster/snapshot/decision.ts'
import { ArchiveError } from '../../cluster/snapshot/errors.ts'
import type { RestoreReport } from '../../cluster/snapshot/plan.ts'
import { streamBody } from '../base/body.ts'
import { badRequest, type HttpError } from '../base/errors.ts'
import { operationCall } from '../base/leader-call.ts'
import { admitted } from '../base/permissions.ts'
import { firstParam } from '../base/query.ts'
import { query } from '../base/schemas.ts'
import type { HttpContext } from '../collaborators.ts'
import type { RouteTable } from '../route-table.ts'

export const ReportSchema = Type.Object({
  parts: Type.Array(
    Type.Object({ part: Type.String(), outcome: Type.Enum(OUTCOMES), detail: Type.String() }),
  ),
  neverSaved: Type.Array(Type.String()),
  warnings: Type.Optional(Type.Array(Type.String(), { description: 'What the operator must do now' })),
})

/** Who may save a snapshot. */
export const SAVE_ACCESS = {
  permission: 'operator:read',
  andPermissions: ['key:read', 'node:read', 'service:read', 'acl:read'],
} as const

/** Who may restore a snapshot. */
export const RESTORE_ACCESS = {
  permission: 'operator:write',
  andPermissions: ['key:write', 'node:write', 'service:write', 'acl:write'],
} as const

/** What our route and Consul's have in common. */
export const RESTORE_ROUTE = {
  method: 'PUT',
  ...RESTORE_ACCESS,
  query: query({
    settings: 'keep: the settings of the cluster stay; restore: those of the archive count',
    access: 'keep or restore, for tokens, policies and roles',
    'tls-root': 'keep or restore, for the certificate authority',
    secrets:
      'keep or restore, for certificates, secrets and the files of projects; without it the cluster gains only those that it lacks',
  }),
  bodyLimit: ARCHIVE_BYTES_MAX,
  streamsBody: true,
} as const

/** A restore that answers with its report: /api/v1/snapshot. */
export function addRestoreRoute(routes: RouteTable, context: HttpContext): void {
  routes.add({
    ...RESTORE_ROUTE,
    url: '/api/v1/snapshot',
    summary: 'Restore an archive, and tell what came back.',
    responses: {
      200: { description: 'What became of each part', json: ReportSchema },
      400: 'The archive or a choice is not valid',
      409: 'Refused, with what to choose or do first',
      413: 'The archive is too large',
    },
    answer: (_request, reply) => restoreFrom(reply, context, badRequest),
  })
}

/**
 * Restores the archive in the body of a request, and logs the report, which Consul's clients do not show.
 * @throws what `unusable` makes of the text of an ArchiveError; otherwise as `Backups.restore`
 */
export async function restoreFrom(
  reply: FastifyReply,
  { backups, log }: HttpContext,
  unusable: (text: string) => HttpError,
): Promise<RestoreReport> {
  const choices = choicesOf(reply.request)
  const call = restoreCall(reply)
  try {
    const report = await streamBody(reply.request, (body) => backups.restore(body, choices, call))
    log.info({ parts: report.parts, warnings: report.warnings }, 'a snapshot was restored')
    return report
  } catch (error) {
    throw error instanceof ArchiveError ? unusable(error.message) : error
  }
}

/** Returns the options of a restore that checks the rights of its caller again before it commits. */
export function restoreCall(reply: FastifyReply): RestoreCall {
  const confirm = async (options: CallOptions): Promise<void> => {
    await reply.server.access.current(options)
    await admitted(reply.request)
  }
  return { ...operationCall(reply), confirm }
}

/** Reads the choices from the query and the headers. @throws HttpError 400 */
export function choicesOf(request: FastifyRequest): Choices {
  const choice = (name: string): Choice | undefined => {
    const text = firstParam(request.query, name)
    if (text === undefined || text === 'keep' || text === 'restore') return text
    throw badRequest(`${name} must be keep or restore`)
  }
  const choices = {
    settings: choice('settings'),
    access: choice('access'),
    tlsRoot: choice('tls-root'),
    secrets: choice('secrets'),
  }
  const key = request.headers[OLD_KEY_HEADER]
  try {
    return key === undefined ? choices : { ...choices, oldKeys: [parseClusterKey(String(key))] }
  } catch {
    throw badRequest(`${OLD_KEY_HEADER} must be a cluster key: 32 bytes in base64`)
  }
}
