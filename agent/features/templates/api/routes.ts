import { Type } from 'typebox'
import { fieldsOf } from '../../../../runtime/json.ts'
import { nameIn } from '../../../http/base/api-requests.ts'
import { bodyObject } from '../../../http/base/body.ts'
import { badRequest, HttpError, notFound } from '../../../http/base/errors.ts'
import { sendJsonText } from '../../../http/base/replies.ts'
import { nullable } from '../../../http/base/schemas.ts'
import type { Routes } from '../../../http/route-table.ts'
import { DATA_PATH, KINDS, NAME_CHARS_MAX, NEEDS_MAX, SECRET_PATH, type TemplateDependency } from '../data.ts'
import type { CompletenessSources } from './completeness.ts'
import { DataQueries } from './data-query.ts'
import type { TemplateSources } from './readings.ts'
import { EXPOSED, isExposed } from './rights.ts'

const WAIT_MS_MAX = 600_000
const BODY_BYTES_MAX = 2 * 1024 * 1024

const AnswerSchema = Type.Array(
  nullable(
    Type.Object({
      digest: Type.String({ description: 'Send it back to wait for a change' }),
      reading: Type.Object({
        value: Type.Optional(Type.Unknown()),
        refused: Type.Optional(Type.String({ description: 'Why the caller gets none of it' })),
      }),
    }),
  ),
)

/** What `constellation template` asks. `stopping`: aborts when the agent stops. */
export function addTemplateRoutes(
  routes: Routes,
  sources: TemplateSources & CompletenessSources,
  stopping: AbortSignal,
): void {
  const queries = new DataQueries(sources, stopping)
  routes.add({
    method: ['POST'],
    url: DATA_PATH,
    permission: 'service:read',
    resource: 'filtered',
    permissionsByBody: ['node:read', 'key:read', 'operator:read', 'secret:read'],
    summary:
      'What a template reads, each part whole or refused. Blocks until a part differs from its digest.',
    bodyLimit: BODY_BYTES_MAX,
    responses: {
      200: { description: 'For each need: null if it is unchanged', json: AnswerSchema },
      400: 'The body is not {needs: [{kind, name, digest}], waitMs}',
      413: 'Too much is asked for',
      429: 'Too many templates wait',
      503: 'This node may lack something, because it starts or stops',
    },
    async handler(request, reply) {
      const { needs, waitMs = 0 } = bodyObject(request)
      if (typeof waitMs !== 'number' || waitMs < 0 || waitMs > WAIT_MS_MAX)
        throw badRequest(`waitMs must be a number from 0 to ${WAIT_MS_MAX}`)
      if (!Array.isArray(needs) || needs.length > NEEDS_MAX)
        throw badRequest(`needs must be a list of at most ${NEEDS_MAX}`)
      const answer = await queries.answer(needs.map(needOf), waitMs, reply)
      return sendJsonText(reply.header('cache-control', 'no-store'), answer)
    },
  })
  routes.add({
    method: 'GET',
    url: `${SECRET_PATH}/:name`,
    permission: 'secret:read',
    resource: nameIn,
    summary:
      'The value of one secret, only over the unix socket, loopback or HTTPS. Each read is in the audit log.',
    responses: {
      200: { description: 'The value', media: 'application/octet-stream' },
      404: 'This node has no such secret, or cannot decrypt it',
    },
    handler(request, reply) {
      if (isExposed(request)) throw new HttpError('HTTP_FORBIDDEN', 403, EXPOSED)
      const value = sources.views.clusterSecret?.(nameIn(request)) ?? null
      if (value === null && sources.views.isSecretLocked?.(nameIn(request)))
        throw notFound(
          'no cluster key of this node opens this secret; install the old key with `constellation keyring install`, or set the secret again',
        )
      if (value === null)
        throw notFound('this node has no such secret; `constellation secrets list` shows them')
      return reply
        .header('cache-control', 'no-store')
        .header('content-type', 'application/octet-stream')
        .send(value)
    },
  })
}

function needOf(given: unknown): TemplateDependency {
  const { kind: word, name = '', digest } = fieldsOf(given)
  const kind = KINDS.find((each) => each === word)
  if (kind === undefined) throw badRequest(`the kind of a need is one of ${KINDS.join(', ')}`)
  if (typeof name !== 'string' || name.length > NAME_CHARS_MAX)
    throw badRequest(`the name of a need is a text of at most ${NAME_CHARS_MAX} characters`)
  return { kind, name, digest: typeof digest === 'string' ? digest : undefined }
}
