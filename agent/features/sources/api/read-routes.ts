import type { FastifyReply, FastifyRequest } from 'fastify'
import { noHostHas, SourceError } from '../../../../providers/sources/errors.ts'
import { changesBetween } from '../../../../providers/sources/manifest.ts'
import { type Source, short } from '../../../../providers/sources/source.ts'
import { onFirstUse } from '../../../../runtime/on-first-use.ts'
import { byName } from '../../../../runtime/text.ts'
import { listed } from '../../../../runtime/words.ts'
import { nameIn } from '../../../http/base/api-requests.ts'
import { badRequest } from '../../../http/base/errors.ts'
import { leaderCall } from '../../../http/base/leader-call.ts'
import { admitted, callerOf, knownCaller } from '../../../http/base/permissions.ts'
import { firstParam } from '../../../http/base/query.ts'
import { clientSignal } from '../../../http/base/replies.ts'
import { query } from '../../../http/base/schemas.ts'
import type { Routes } from '../../../http/route-table.ts'
import { type HostState, SourceDetail, SourceDiff, SourceList } from './answers.ts'
import type { SourceRoutesContext } from './context.ts'
import { answering, noSource, sourceName } from './requests.ts'
import { currentOf, revisionAt } from './revisions.ts'

const summaryModule = onFirstUse<typeof import('./summary.ts')>(import.meta, './summary.ts')

const LIMIT = { default: 1000, max: 10_000 }

/** The routes that show sources. They need no leader. */
export function addReadRoutes(routes: Routes, context: SourceRoutesContext): void {
  routes.add({
    method: 'GET',
    url: '/api/v1/files',
    permission: 'files:read',
    resource: 'demanded',
    summary: 'The sources that the caller may read, and what each host has of them.',
    query: query({ hosts: '`false` asks no host, which is quicker while one hangs' }),
    responses: { 200: { description: 'OK', json: SourceList } },
    async answer(request, reply): Promise<SourceList> {
      const { sources: all, fetches, mayBeStale } = await newest(context, reply)
      const caller = knownCaller(request)
      const sources = [...all.values()].filter(({ name }) => caller.may('files:read', name)).sort(byName)
      const asked = firstParam(request.query, 'hosts') === 'false' ? [] : sources.map(({ name }) => name)
      const answers = await context.askHosts(asked, clientSignal(reply))
      const summaries = sources.map((source) =>
        summaryModule().summaryOf(
          source,
          fetches.get(source.name),
          answers,
          usersOf(context, request, source.name),
          mayBeStale,
        ),
      )
      return { sources: summaries, mayBeStale }
    },
  })
  routes.add({
    method: 'GET',
    url: '/api/v1/files/:name',
    permission: 'files:read',
    resource: nameIn,
    summary: 'One source with its history, and what each host has of it.',
    responses: {
      200: { description: 'OK', json: SourceDetail },
      400: 'That is no name of a source',
      404: 'There is no such source',
    },
    answer: answering(async (request, reply): Promise<SourceDetail> => {
      const { source, report, mayBeStale } = await sourceAt(context, request, reply)
      const answers = await context.askHosts([source.name], clientSignal(reply))
      const summary = summaryModule().summaryOf(
        source,
        report,
        answers,
        usersOf(context, request, source.name),
        mayBeStale,
      )
      return { ...summary, history: [...source.revisions], mayBeStale }
    }),
  })
  routes.add({
    method: 'GET',
    url: '/api/v1/files/:name/diff',
    permission: 'files:read',
    resource: nameIn,
    summary: 'The paths that differ between two revisions, or that a host lacks.',
    query: query({
      from: 'The beginning of an id or a commit. Default: the revision before `to`',
      to: 'The same. Default: the current revision',
      host: 'Compare what the agent of this node has, in place of `from`',
      limit: `List at most so many paths. Default ${LIMIT.default}, at most ${LIMIT.max}`,
    }),
    responses: {
      200: { description: 'OK', json: SourceDiff },
      400: 'A parameter is wrong',
      404: 'There is no such source, revision or host, or no host has the revision',
      422: 'There is no revision yet, or the host cannot tell',
    },
    answer: answering((request, reply) => diff(context, request, reply)),
  })
}

/** Waits briefly for the newest records, and else goes on with those that this node has. */
async function newest({ records, hasLeader }: SourceRoutesContext, reply: FastifyReply) {
  const hasFailed = (work: Promise<void>): Promise<boolean> =>
    work.then(
      () => false,
      () => true,
    )
  const isBehind = !hasLeader() || (await hasFailed(records.refresh(leaderCall(reply))))
  // A report that is newer than its source would pass the revision before for the outcome of the fetch.
  const fetches = new Map(records.fetches.values)
  const mayBeStale = isBehind || (await hasFailed(records.sources.refresh('stale', leaderCall(reply))))
  return { sources: records.sources.values, fetches, mayBeStale }
}

async function sourceAt(context: SourceRoutesContext, request: FastifyRequest, reply: FastifyReply) {
  const name = sourceName(request)
  const { sources, fetches, mayBeStale } = await newest(context, reply)
  const source = sources.get(name)
  if (source === undefined) throw noSource(context.records, request, name, mayBeStale)
  return { source, report: fetches.get(name), mayBeStale }
}

function usersOf({ views }: SourceRoutesContext, request: FastifyRequest, name: string): readonly string[] {
  return callerOf(request).may('project:read') ? (views.projectsUsing?.(name) ?? []) : []
}

async function diff(
  context: SourceRoutesContext,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<SourceDiff> {
  const [first, second, node, limit = String(LIMIT.default)] = ['from', 'to', 'host', 'limit'].map((name) =>
    firstParam(request.query, name),
  )
  if (!/^\d{1,6}$/.test(limit) || Number(limit) > LIMIT.max)
    throw badRequest(`limit must be a whole number up to ${LIMIT.max}`)
  if (node !== undefined && first !== undefined) throw badRequest('give either from or host')
  const { source, mayBeStale } = await sourceAt(context, request, reply)
  const signal = clientSignal(reply)
  const to = second === undefined ? currentOf(source) : revisionAt(source, second)
  const host = node === undefined ? null : await hostAt(context, source, node, signal)
  const before =
    first === undefined ? source.revisions[source.revisions.indexOf(to) - 1] : revisionAt(source, first)
  const from = host === null ? (before?.id ?? null) : host.revision
  const read = (id: string) =>
    context.copies.manifest(source.name, id, signal).catch((error: unknown) => {
      if (!(error instanceof SourceError) || error.code !== 'SRC_NOT_FOUND') throw error
      throw noHostHas(`the list of the files of ${short(id)}`)
    })
  const all = from === to.id ? [] : changesBetween(from === null ? null : await read(from), await read(to.id))
  await admitted(request)
  const counts = { added: 0, changed: 0, removed: 0 }
  const changes: SourceDiff['changes'] = []
  for (const { path, before, after } of all) {
    const change = before === null ? 'added' : after === null ? 'removed' : 'changed'
    counts[change] += 1
    if (changes.length < Number(limit)) changes.push({ path, change })
  }
  return { from, to: to.id, ...counts, changes, host, mayBeStale }
}

async function hostAt(
  context: SourceRoutesContext,
  source: Source,
  node: string,
  signal: AbortSignal,
): Promise<HostState> {
  const answers = await context.askHosts([source.name], signal)
  const answer = answers.find((each) => each.node.toLowerCase() === node.toLowerCase())
  if (answer === undefined)
    throw new SourceError(
      'SRC_NOT_FOUND',
      `there is no such host, only ${listed(answers.map((each) => each.node))}`,
    )
  const host = summaryModule().hostStateOf(source, answer)
  if (typeof answer.reports === 'string') throw new SourceError('SRC_REFUSED', `${host.node} ${host.text}`)
  return host
}
