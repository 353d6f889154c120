import { Readable } from 'node:stream'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import type { ConsensusClient } from '../../../../consensus/client.ts'
import type { Copies } from '../../../../providers/sources/copies.ts'
import { SourceError } from '../../../../providers/sources/errors.ts'
import { hashOf } from '../../../../providers/sources/manifest.ts'
import { upgradeTargetReport } from '../../../../providers/sources/old-records.ts'
import type { SourceRecords } from '../../../../providers/sources/records.ts'
import { bodyOf, nameIn } from '../../../http/base/api-requests.ts'
import { bodyBytes } from '../../../http/base/body.ts'
import { WakeUp } from '../../../http/base/event-stream.ts'
import { leaderCall } from '../../../http/base/leader-call.ts'
import { admitted } from '../../../http/base/permissions.ts'
import { clientSignal } from '../../../http/base/replies.ts'
import type { Routes } from '../../../http/route-table.ts'
import type { Targets } from '../sync/targets.ts'
import { answering, noSource, sourceName } from './requests.ts'
import { SourceCopyState, TargetRequest } from './sync-answers.ts'

/** What the routes of `files sync` work with. None of them needs a quorum. */
export interface SyncContext {
  readonly records: SourceRecords
  readonly copies: Pick<Copies, 'blobs' | 'current' | 'report' | 'onChange'>
  readonly targets: Targets
  readonly client: Pick<ConsensusClient, 'status'>
  readonly keepsCopies: boolean
}

/** The server leaves every parameter a text, whatever its schema says. */
type CopyQuery = Readonly<Partial<Record<'tag' | 'waitMs' | 'consistent', string>>>

const WAIT_MS_MAX = 60_000
/** The loss of the leader wakes nobody, so a waiting request looks so often. */
const RECHECK_MS = 2000
/** Room for 16,000 hashes. */
const HASHES_BYTES_MAX = 512 * 1024
/** So many answers with blobs are under way at once. Each holds a file open, and some buffers. */
const READERS_MAX = 32
/** A client that takes nothing of its blobs for so long is cut off. */
const STALLED_MS_MAX = 120_000

const ACCESS = { permission: 'files:read', resource: nameIn } as const
const NO_COPIES = 'This host keeps no copies'

export function addSyncRoutes(routes: Routes, context: SyncContext): void {
  const readers = new Set<FastifyReply>()
  routes.add({
    ...ACCESS,
    method: 'GET',
    url: '/api/v1/files/:name/copy',
    summary: 'The revision of a source that this host has whole. It can wait for a change.',
    query: Type.Object({
      tag: Type.Optional(Type.String({ maxLength: 64, description: 'Wait while the answer has this tag' })),
      waitMs: Type.Optional(Type.Integer({ minimum: 0, maximum: WAIT_MS_MAX, description: 'For so long' })),
      consistent: Type.Optional(Type.Boolean({ description: 'Ask the leader first' })),
    }),
    responses: {
      200: { description: 'Also for a source that does not exist', json: SourceCopyState },
      400: 'No source can have that name',
      422: NO_COPIES,
      429: 'Too many requests wait',
    },
    answer: answering((request, reply) => awaitCopy(context, request, reply)),
  })
  routes.add({
    ...ACCESS,
    method: ['POST'],
    url: '/api/v1/files/:name/blobs',
    summary: 'The files and manifest pages of a source that have the hashes in the body, in binary frames.',
    bodyLimit: HASHES_BYTES_MAX,
    responses: {
      200: {
        description: 'The blobs in their order, or an error as the last frame',
        media: 'application/octet-stream',
      },
      400: 'No source can have that name',
      404: 'No such source',
      409: 'Too many clients read',
      422: `The body is no list of hashes. Or: ${NO_COPIES}`,
    },
    handler: answering((request, reply) => sendBlobs(context, readers, request, reply)),
  })
  routes.add({
    ...ACCESS,
    method: 'PUT',
    url: '/api/v1/files/:name/targets',
    summary:
      'Report a folder of this host that follows a source. After a minute without a report it counts as stopped.',
    responses: {
      200: { description: 'Noted' },
      400: 'The body is wrong',
      404: 'No such source',
      422: `Too many folders, or one of the agent. Or: ${NO_COPIES}`,
    },
    answer: answering(async (request) => {
      const { hasStopped = false, ...report } = await bodyOf(request, TargetRequest)
      context.targets.keepOnly((name) => exists(context, name))
      context.targets.hear(knownName(context, request), upgradeTargetReport(report), hasStopped)
    }),
  })
  routes.add({
    ...ACCESS,
    method: 'DELETE',
    url: '/api/v1/files/:name/targets',
    summary: 'Forget the report of a folder of this host.',
    query: Type.Object({ folder: Type.String({ description: 'Its absolute path' }) }),
    responses: {
      200: { description: 'Forgotten' },
      400: 'No source can have that name',
      404: 'No such report',
      422: 'The agent writes that folder itself',
    },
    answer: answering((request) =>
      context.targets.forget(sourceName(request), (request.query as { readonly folder: string }).folder),
    ),
  })
}

async function awaitCopy(
  context: SyncContext,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<SourceCopyState> {
  const { records, copies } = context
  const name = servedName(context, request)
  const { tag, waitMs: waitText, consistent } = request.query as CopyQuery
  const waitMs = Math.min(Number(waitText) || 0, WAIT_MS_MAX)
  const isUnconfirmed =
    consistent === 'true' &&
    !(await records.refresh(leaderCall(reply)).then(
      () => true,
      () => false,
    ))
  const read = (): SourceCopyState => stateOf(context, name, isUnconfirmed)
  if (waitMs > 0 && read().tag === tag) {
    const { streams } = request.server
    const client = clientSignal(reply)
    streams.enterStream(reply, client)
    const ended = AbortSignal.any([client, streams.closing])
    const deadline = performance.now() + waitMs
    const change = new WakeUp()
    const stops = [records.onChange(change.wake), copies.onChange(change.wake)]
    while (!ended.aborted && performance.now() < deadline && read().tag === tag)
      await change.wait(Math.min(RECHECK_MS, deadline - performance.now()), ended)
    for (const stop of stops) stop()
  }
  await admitted(request)
  return read()
}

function stateOf(context: SyncContext, name: string, isUnconfirmed: boolean): SourceCopyState {
  const { records, copies, client } = context
  const own = copies.current(name)
  const wanted = records.sources.values.get(name)?.revisions.at(-1)?.id ?? null
  const state = {
    exists: exists(context, name),
    revision: own && { id: own.id, at: own.at },
    wanted,
    error: (wanted === null ? records.fetches.values.get(name)?.error : copies.report(name).error) ?? null,
    mayBeStale: isUnconfirmed || client.status().leader === null,
  }
  return { ...state, tag: hashOf(Buffer.from(JSON.stringify(state))).slice(0, 16) }
}

async function sendBlobs(
  context: SyncContext,
  readers: Set<FastifyReply>,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<FastifyReply> {
  const { decodeHashes, encodeBlobs } = await import('../../../../providers/sources/transfer/frames.ts')
  const name = knownName(context, request)
  const hashes = await decodeHashes([bodyBytes(request)]).catch(() => {
    throw new SourceError('SRC_REFUSED', 'the body is no list of hashes')
  })
  if (readers.size >= READERS_MAX)
    throw new SourceError('SRC_BUSY', `${READERS_MAX} clients are reading files from this host; try again`)
  const { streams } = request.server
  // With Fastify's own for a streamed answer, the listeners below are more than the ten at which Node warns of a leak.
  reply.raw.setMaxListeners(20)
  const client = clientSignal(reply)
  streams.enterStream(reply, client)
  // A server that stops waits for its answers, and this one may take minutes.
  const cut = (): void => void reply.raw.destroy()
  streams.closing.addEventListener('abort', cut)
  readers.add(reply)
  reply.raw.setTimeout(STALLED_MS_MAX, cut).once('close', () => {
    readers.delete(reply)
    streams.closing.removeEventListener('abort', cut)
  })
  const blobs = context.copies.blobs(name).read(hashes, AbortSignal.any([client, streams.closing]))
  return reply
    .header('content-type', 'application/octet-stream')
    .header('connection', 'close')
    .send(Readable.from(encodeBlobs(blobs), { objectMode: false }))
}

/** After a restart without a quorum the copy may be known before the record. */
function exists({ records, copies }: SyncContext, name: string): boolean {
  return records.sources.values.has(name) || copies.current(name) !== null
}

function servedName(context: SyncContext, request: FastifyRequest): string {
  const name = sourceName(request)
  if (context.keepsCopies) return name
  throw new SourceError('SRC_REFUSED', 'this host keeps no copies of sources; set files.copies to true here')
}

function knownName(context: SyncContext, request: FastifyRequest): string {
  const name = servedName(context, request)
  if (exists(context, name)) return name
  throw noSource(context.records, request, name)
}
