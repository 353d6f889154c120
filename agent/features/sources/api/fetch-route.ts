import { randomUUID } from 'node:crypto'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { SourceError } from '../../../../providers/sources/errors.ts'
import type { FetchReport, Source } from '../../../../providers/sources/source.ts'
import { parseGoDuration } from '../../../../runtime/duration.ts'
import { onFirstUse } from '../../../../runtime/on-first-use.ts'
import { nameIn } from '../../../http/base/api-requests.ts'
import { streamBody } from '../../../http/base/body.ts'
import { badRequest, HttpError } from '../../../http/base/errors.ts'
import { WakeUp } from '../../../http/base/event-stream.ts'
import { operationCall } from '../../../http/base/leader-call.ts'
import { admitted } from '../../../http/base/permissions.ts'
import { firstParam } from '../../../http/base/query.ts'
import { clientSignal } from '../../../http/base/replies.ts'
import { query } from '../../../http/base/schemas.ts'
import type { Routes } from '../../../http/route-table.ts'
import { FetchAnswer } from './answers.ts'
import type { SourceRoutesContext } from './context.ts'
import { answering, judgeFetch, noSource, sourceName } from './requests.ts'

const summaryModule = onFirstUse<typeof import('./summary.ts')>(import.meta, './summary.ts')

/** The most that GitHub sends to a webhook. */
const BODY_BYTES_MAX = 25 * 2 ** 20
/** GitLab and GitHub give a webhook ten seconds. */
const WAIT_MS = { default: 8000, max: 600_000 }
/** Further requests get their fetch, and do not wait for it. */
const WAITING_MAX = 64

/** The route that has an origin fetched now. */
export function addFetchRoute(routes: Routes, context: SourceRoutesContext): void {
  const waiting = { count: 0 }
  routes.add({
    method: ['POST'],
    url: '/api/v1/files/:name/fetch',
    permission: 'files:write',
    resource: nameIn,
    permissionsByBody: ['project:write'],
    summary: 'Fetch a source now, and wait for the outcome. The body is ignored, so it can be a webhook.',
    query: query({ wait: 'How long to wait, such as 0s or 2m. Default 8s, at most 10m' }),
    streamsBody: true,
    bodyLimit: BODY_BYTES_MAX,
    responses: {
      200: { description: 'It is fetched; the hosts follow', json: FetchAnswer },
      202: { description: 'The fetch goes on', json: FetchAnswer },
      400: 'The name or a parameter is wrong',
      404: 'There is no such source',
      409: 'Others keep writing',
      413: 'The body is too large',
      422: 'It is a pushed folder',
      502: 'The fetch has failed',
    },
    answer: answering(async (request, reply) => {
      await streamBody(request, async () => {})
      await admitted(request)
      const waitMs = waitOf(request)
      const asked = await askForFetch(context, request, reply)
      waiting.count += 1
      try {
        const answer = await outcomeOf(
          context,
          asked,
          waiting.count > WAITING_MAX ? 0 : waitMs,
          clientSignal(reply),
        )
        if (answer.result === 'pending') reply.code(202)
        return answer
      } finally {
        waiting.count -= 1
      }
    }),
  })
}

function waitOf(request: FastifyRequest): number {
  const text = firstParam(request.query, 'wait')
  try {
    const ms = text === undefined ? WAIT_MS.default : parseGoDuration(text)
    if (ms >= 0 && ms <= WAIT_MS.max) return ms
  } catch {
    // The same answer as for one that is too long.
  }
  throw badRequest('wait must be a duration of at most 10m, such as 30s')
}

async function askForFetch(
  context: SourceRoutesContext,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<Source> {
  const { records, node } = context
  const [name, call] = [sourceName(request), operationCall(reply)]
  let first: string | undefined
  const source = await records.change(
    name,
    async (old) => {
      if (old === null) throw noSource(records, request, name)
      if (old.origin === null)
        throw new SourceError(
          'SRC_REFUSED',
          `"${name}" has no origin; \`constellation files push\` gives it new files`,
        )
      const operations = [...(await judgeFetch(context, request, reply, old))]
      // A request that has committed since this one came serves both, so a burst of webhooks does not lose race after race.
      first ??= old.request
      if (old.request !== first) return undefined
      if (old.fetched !== null && (await records.fetches.at(name).read('stale', call)).index === 0) {
        // A restore has left it without a report, and only one that answers an older request shows that this one is open.
        const report: FetchReport = {
          request: old.request,
          node,
          since: new Date(context.wall()).toISOString(),
          error: null,
        }
        const value = Buffer.from(JSON.stringify(report))
        operations.push({ verb: 'cas', key: records.prefixes.fetches + name, index: 0, value, flags: 0n })
      }
      return { source: { ...old, request: randomUUID() }, operations }
    },
    call,
  )
  await records.refresh(call)
  return source as Source
}

/** Waits for a fetch that has begun after the request. That may be one which answers a later request. */
async function outcomeOf(
  { records }: SourceRoutesContext,
  asked: Source,
  waitMs: number,
  signal: AbortSignal,
): Promise<FetchAnswer> {
  const { name } = asked
  const requests = new Set([asked.request])
  const wakeUp = new WakeUp()
  const stop = records.onChange(wakeUp.wake)
  const endMs = performance.now() + waitMs
  try {
    for (;;) {
      const report = records.fetches.values.get(name)
      const isAnswered = report !== undefined && requests.has(report.request)
      // The revision has committed with the report, and is followed by itself.
      if (isAnswered) await records.sources.refresh('stale', { signal })
      const source = records.sources.values.get(name)
      if (source === undefined)
        throw new SourceError('SRC_NOT_FOUND', `the source "${name}" was removed meanwhile`)
      const revision = source.revisions.at(-1) ?? null
      if (isAnswered) {
        const error = summaryModule().fetchOf(source, report)?.error
        if (error) throw new HttpError<'SRC_FETCH_FAILED'>('SRC_FETCH_FAILED', 502, error)
        return { result: revision?.id === asked.revisions.at(-1)?.id ? 'unchanged' : 'changed', revision }
      }
      if (!requests.has(source.request)) {
        requests.add(source.request)
        continue
      }
      if (signal.aborted || performance.now() >= endMs) return { result: 'pending', revision }
      await wakeUp.wait(endMs - performance.now(), signal)
    }
  } finally {
    stop()
  }
}
