import { randomUUID } from 'node:crypto'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { GRACE_MS } from '../../../../providers/sources/blobs.ts'
import { HASH } from '../../../../providers/sources/entry.ts'
import { SourceError } from '../../../../providers/sources/errors.ts'
import { type Revision, type Source, withRevision } from '../../../../providers/sources/source.ts'
import type { Clock } from '../../../../runtime/clock.ts'
import { authorOf, nameIn } from '../../../http/base/api-requests.ts'
import { bodyBytes, streamBody } from '../../../http/base/body.ts'
import { badRequest } from '../../../http/base/errors.ts'
import { firstParam } from '../../../http/base/query.ts'
import { clientSignal } from '../../../http/base/replies.ts'
import { query } from '../../../http/base/schemas.ts'
import type { Routes } from '../../../http/route-table.ts'
import { PushAnswer, PushPlan, PushTerms } from '../push/answers.ts'
import { checkSize, MANIFEST_BYTES_MAX } from '../push/limits.ts'
import { UploadQuota } from '../push/quota.ts'
import { type PushCopies, PushReceiver } from '../push/receiver.ts'
import type { FilesOptions } from '../settings.ts'
import { answering, changeSource, checkChange, type SourceWriteContext, sourceName } from './requests.ts'

/** What the routes of a push need. */
export interface PushContext extends SourceWriteContext {
  readonly node: string
  readonly copies: PushCopies
  readonly clock: Clock
  options(): FilesOptions
}

const PATH = '/api/v1/files/:name/push'
const ACCESS = { permission: 'files:write', resource: nameIn, permissionsByBody: ['project:write'] } as const
const REFUSALS = {
  400: 'That is no name of a source, or no id',
  404: 'A part of the revision is missing; send the manifest again, with all pages and `recheck`',
  409: 'Others keep writing, or too many pushes have not ended',
  422: 'The source has an origin, this host keeps no copies, or the files are refused',
}

/** The four steps of `files push`. Only the last changes the source. */
export function addPushRoutes(routes: Routes, context: PushContext): void {
  const bytesMax = (): number => context.options().mebibytesMax * 2 ** 20
  // A collection that finds a blob too young comes again one grace later.
  const quota = new UploadQuota({ bytesMax, keptMs: 2 * GRACE_MS, now: () => context.clock.now() })
  const receiver = new PushReceiver(context.copies, quota, bytesMax)
  routes.add({
    ...ACCESS,
    method: 'GET',
    url: PATH,
    summary: 'Begin a push: whether the cluster would take one now, and how large it may be.',
    responses: { 200: { description: 'It would', json: PushTerms }, 400: REFUSALS[400], 422: REFUSALS[422] },
    answer: answering(async (request, reply): Promise<PushTerms> => {
      const current = await receiver.current(await pushable(context, request, reply), clientSignal(reply))
      return { bytesMax: bytesMax(), pages: current?.pages.map(({ hash }) => hash) ?? [] }
    }),
  })
  routes.add({
    ...ACCESS,
    method: 'PUT',
    url: `${PATH}/:id/manifest`,
    summary: 'Offer the manifest of a push: its root and its new pages, as framed blobs.',
    query: query({
      'dry-run': 'Store nothing',
      recheck: 'Also look for the files of the current revision on the disk',
    }),
    bodyLimit: MANIFEST_BYTES_MAX,
    responses: {
      200: { description: 'What it changes, and what to upload', json: PushPlan },
      413: 'The manifest is too large',
      ...REFUSALS,
    },
    answer: answering(async (request, reply): Promise<PushPlan> => {
      const [name, id, body] = [sourceName(request), idIn(request), bodyBytes(request)]
      const has = (flag: string): boolean => firstParam(request.query, flag) !== undefined
      const current = await receiver.current(await pushable(context, request, reply), clientSignal(reply))
      return receiver.plan({ name, id, body, current, isRecheck: has('recheck'), isDryRun: has('dry-run') })
    }),
  })
  routes.add({
    ...ACCESS,
    method: 'PUT',
    url: `${PATH}/:id/blobs`,
    summary: 'Upload files of a push as framed blobs, in the order of its manifest.',
    // The manifest bounds it, and the setting that bounds the manifest can change while the agent runs.
    bodyLimit: Number.MAX_SAFE_INTEGER,
    streamsBody: true,
    responses: { 200: { description: 'They are on the disk of this host' }, ...REFUSALS },
    answer: answering((request, reply) => {
      const [name, id, signal] = [sourceName(request), idIn(request), clientSignal(reply)]
      return streamBody(request, async (body) => {
        await pushable(context, request, reply)
        await receiver.receive(name, id, body, signal)
      })
    }),
  })
  routes.add({
    ...ACCESS,
    method: ['POST'],
    url: `${PATH}/:id`,
    summary: 'End a push: make it the current revision, and create the source if there is none.',
    responses: { 200: { description: 'It is the current revision', json: PushAnswer }, ...REFUSALS },
    answer: answering(async (request, reply): Promise<PushAnswer> => {
      const [name, id] = [sourceName(request), idIn(request)]
      await pushable(context, request, reply)
      const manifest = await context.copies.obtain(name, id, clientSignal(reply))
      checkSize(manifest.bytes, bytesMax())
      const answer = await commit(context, request, reply, manifest)
      receiver.committed(name, manifest)
      return answer
    }),
  })
}

async function commit(
  context: PushContext,
  request: FastifyRequest,
  reply: FastifyReply,
  { id, files, bytes }: Pick<Revision, 'id' | 'files' | 'bytes'>,
): Promise<PushAnswer> {
  const [name, at] = [sourceName(request), new Date(context.clock.wall()).toISOString()]
  const revision: Revision = {
    id,
    files,
    bytes,
    commit: null,
    at,
    by: authorOf(request),
    cause: 'push',
    node: context.node,
  }
  const fresh: Source = {
    name,
    origin: null,
    everyMs: null,
    request: randomUUID(),
    fetched: null,
    revisions: [],
  }
  let result: PushAnswer['result'] = 'unchanged'
  await changeSource(context, request, reply, name, (old) => {
    refuseOrigin(old)
    const next = withRevision(old ?? fresh, revision)
    result = old === null ? 'added' : next === old ? 'unchanged' : 'changed'
    return next === old ? undefined : next
  })
  return { result }
}

/** The newest record, if the cluster has a leader and would take a push of this caller. */
async function pushable(
  context: PushContext,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<Source | null> {
  const name = sourceName(request)
  if (!context.options().keepsCopies)
    throw new SourceError(
      'SRC_REFUSED',
      `${context.node} keeps no copies of sources; push to another host, or set files.copies there`,
    )
  const source = await checkChange(context, request, reply, name)
  refuseOrigin(source)
  return source
}

function refuseOrigin(source: Source | null): void {
  if (source === null || source.origin === null) return
  throw new SourceError(
    'SRC_REFUSED',
    `the cluster fetches the source "${source.name}" from its origin; change the files there, or push under another name`,
  )
}

function idIn({ params }: FastifyRequest): string {
  const { id } = params as { readonly id: string }
  if (!HASH.test(id)) throw badRequest('the id of a revision has 64 digits in hex')
  return id
}
