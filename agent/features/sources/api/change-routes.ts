import { randomUUID } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { SourceError } from '../../../../providers/sources/errors.ts'
import { type Source, short, withRevision } from '../../../../providers/sources/source.ts'
import { onFirstUse } from '../../../../runtime/on-first-use.ts'
import { authorOf, bodyOf, nameIn } from '../../../http/base/api-requests.ts'
import { HttpError } from '../../../http/base/errors.ts'
import { clientSignal } from '../../../http/base/replies.ts'
import type { Routes } from '../../../http/route-table.ts'
import { AddAnswer, AddRequest, EVERY_MS, RollbackAnswer, SourceRollbackRequest } from './answers.ts'
import type { SourceRoutesContext } from './context.ts'
import { answering, changeSource, checkChange, noSource, sourceName } from './requests.ts'
import { currentOf, previousOf, revisionAt } from './revisions.ts'

const originModule = onFirstUse<typeof import('./origin.ts')>(import.meta, './origin.ts')

const ACCESS = { permission: 'files:write', resource: nameIn, permissionsByBody: ['project:write'] } as const

/** The routes that add, change, roll back and remove a source. */
export function addChangeRoutes(routes: Routes, context: SourceRoutesContext): void {
  const url = '/api/v1/files/:name'
  routes.add({
    method: 'PUT',
    url,
    ...ACCESS,
    summary: 'Add a source, or change its origin or schedule. It answers before the fetch that follows.',
    body: AddRequest,
    responses: {
      200: { description: 'It is recorded', json: AddAnswer },
      400: 'The name or the body is wrong',
      409: 'It exists and differs, or others keep writing',
      422: 'The origin cannot be used, its secret is missing, or there is no room',
    },
    answer: answering((request, reply) => add(context, request, reply)),
  })
  routes.add({
    method: 'DELETE',
    url,
    ...ACCESS,
    summary: 'Remove a source and the copies of the agents. The folders of `files sync` stay.',
    responses: {
      200: { description: 'It is removed' },
      400: 'That is no name of a source',
      404: 'There is no such source',
      409: 'Others keep writing',
      422: 'A project uses it',
    },
    answer: answering(async (request, reply) => {
      const name = sourceName(request)
      await changeSource(context, request, reply, name, (old) => {
        if (old === null) throw noSource(context.records, request, name)
        return null
      })
    }),
  })
  routes.add({
    method: ['POST'],
    url: `${url}/rollback`,
    ...ACCESS,
    summary: 'Make an earlier revision the current one, until the origin changes or somebody pushes.',
    body: SourceRollbackRequest,
    responses: {
      200: { description: 'It is recorded, and this host has the files', json: RollbackAnswer },
      400: 'The name or the body is wrong',
      404: 'There is no such source or revision, or no host has its files',
      409: 'The source has changed meanwhile',
      422: 'There is no earlier revision, or it must be named',
    },
    answer: answering((request, reply) => rollBack(context, request, reply)),
  })
}

async function add(
  context: SourceRoutesContext,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<AddAnswer> {
  const name = sourceName(request)
  const { origin: given, everyMs = EVERY_MS.default, replace } = await bodyOf(request, AddRequest)
  const origin = originModule().originOf(given)
  let result: AddAnswer['result'] = 'added'
  await changeSource(context, request, reply, name, (old): Source => {
    const asked = { name, origin, everyMs, request: randomUUID() }
    const isSameOrigin = isDeepStrictEqual(old?.origin, origin)
    result = old === null ? 'added' : isSameOrigin && old.everyMs === everyMs ? 'unchanged' : 'changed'
    if (old === null) return { ...asked, fetched: null, revisions: [] }
    if (result === 'changed' && replace !== true) {
      const how = old.origin === null ? 'as a pushed folder' : `with another ${differenceOf(old, asked)}`
      const text = `the source "${name}" exists ${how}; to change it, give all its flags and --replace`
      throw new HttpError<'SRC_EXISTS'>('SRC_EXISTS', 409, text)
    }
    return { ...old, ...asked, fetched: isSameOrigin ? old.fetched : null }
  })
  return { result }
}

function differenceOf(a: Source, b: Pick<Source, 'origin'>): string {
  const before = new Map(Object.entries(a.origin ?? {}))
  const field = Object.entries(b.origin ?? {}).find(
    ([key, value]) => !isDeepStrictEqual(before.get(key), value),
  )
  return field?.[0].replace('hostKeys', 'host key') ?? 'schedule'
}

async function rollBack(
  context: SourceRoutesContext,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<RollbackAnswer> {
  const { records, copies, node } = context
  const name = sourceName(request)
  const { revision: named } = await bodyOf(request, SourceRollbackRequest)
  const seen = await checkChange(context, request, reply, name)
  if (seen === null) throw noSource(records, request, name)
  const from = currentOf(seen)
  const target = named ? revisionAt(seen, named) : previousOf(seen)
  if (target.id === from.id) return { from, to: from }
  await copies.obtain(name, target.id, clientSignal(reply)).catch((error: unknown) => {
    if (!(error instanceof SourceError)) throw error
    const stays = `"${name}" stays on ${short(from.id)}, because ${node} cannot get ${short(target.id)}`
    throw new SourceError(error.code, `${stays}: ${error.message}`)
  })
  const at = new Date(context.wall()).toISOString()
  const to = { ...target, at, by: authorOf(request), cause: 'rollback', node } as const
  await changeSource(context, request, reply, name, (old) => {
    if (old === null) throw noSource(records, request, name)
    // Whoever made the newer revision may have mended what this rollback is about.
    if (old.revisions.at(-1)?.id === from.id && old.revisions.some(({ id }) => id === to.id))
      return withRevision(old, to)
    throw new SourceError(
      'SRC_BUSY',
      `"${name}" has got another revision meanwhile, so nothing was changed; see \`constellation files history ${name}\``,
    )
  })
  return { from, to }
}
