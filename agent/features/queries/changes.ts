import { randomUUID } from 'node:crypto'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { bodyJson } from '../../http/base/body.ts'
import { refused } from '../../http/base/errors.ts'
import { Fields } from '../../http/base/fields.ts'
import { leaderCall } from '../../http/base/leader-call.ts'
import { demand } from '../../http/base/permissions.ts'
import { namedTail } from '../../http/base/raw-path.ts'
import { parseQuery, type Submitted, validate } from './definition.ts'
import type { Queries } from './queries.ts'
import { needsToWrite } from './rights.ts'

/** POST /v1/query */
export async function create(
  queries: Queries,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<object> {
  const fields = new Fields(bodyJson(request), 'the body')
  if (fields.has('ID')) throw refused('ID must be empty when creating a new prepared query')
  const id = randomUUID()
  await write(queries, reply, { id, after: parseQuery(fields), isNew: true })
  return { ID: id }
}

/** PUT /v1/query/ID. It replaces the whole query. */
export function update(queries: Queries, request: FastifyRequest, reply: FastifyReply): Promise<void> {
  const after = parseQuery(new Fields(bodyJson(request), 'the body'))
  return write(queries, reply, { id: namedTail(request, 'query ID'), after, isNew: false })
}

/** DELETE /v1/query/ID */
export function remove(queries: Queries, request: FastifyRequest, reply: FastifyReply): Promise<void> {
  return write(queries, reply, { id: namedTail(request, 'query ID'), after: null, isNew: false })
}

function write(
  { writer }: Queries,
  reply: FastifyReply,
  { id, after, isNew }: { readonly id: string; readonly after: Submitted | null; readonly isNew: boolean },
): Promise<void> {
  return writer.write(
    {
      id: id.toLowerCase(),
      after,
      judge(before, view) {
        if (!isNew && before === undefined)
          throw refused(`Cannot modify non-existent prepared query: '${id}'`)
        const touched = [after?.definition, before].filter((query) => query !== undefined)
        demand(
          reply.request,
          touched.flatMap((query) => needsToWrite(query, view)),
        )
        if (after !== null) validate(after)
      },
    },
    leaderCall(reply),
  )
}
