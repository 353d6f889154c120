import { isDeepStrictEqual } from 'node:util'
import type { FastifyReply, FastifyRequest } from 'fastify'
import type { KvOperation } from '../../../../consensus/client.ts'
import { SourceError, unknownWithoutLeader } from '../../../../providers/sources/errors.ts'
import type { SourceRecords } from '../../../../providers/sources/records.ts'
import { SOURCE_NAME, type Source } from '../../../../providers/sources/source.ts'
import { suggest } from '../../../../runtime/suggest.ts'
import { counted, listed } from '../../../../runtime/words.ts'
import { LEVEL } from '../../../cluster/levels/table.ts'
import type { Host } from '../../../contract/host.ts'
import type { FeatureViews } from '../../../contract/views.ts'
import { nameIn, withErrorStatus } from '../../../http/base/api-requests.ts'
import { badRequest, HttpError } from '../../../http/base/errors.ts'
import { operationCall } from '../../../http/base/leader-call.ts'
import { admitted, callerOf, demand } from '../../../http/base/permissions.ts'
import type { Handler } from '../../../http/route-table.ts'

export const SOURCES_MAX = 100

/** What a change of a source needs. */
export interface SourceWriteContext {
  readonly records: SourceRecords
  readonly views: Pick<FeatureViews, 'projectsGuard' | 'projectsUsing' | 'clusterSecret'>
  readonly levels: Pick<Host['levels'], 'refusal'>
}

/** What becomes of a record: another one, null to remove it, or undefined to leave it. */
type Change = (old: Source | null) => Source | null | undefined

const STATUS: Readonly<Record<SourceError['code'], number>> = {
  SRC_NOT_FOUND: 404,
  SRC_BUSY: 409,
  SRC_REFUSED: 422,
  SRC_FAILED: 500,
}

export function writesOf(
  { views, levels }: Pick<Host, 'views' | 'levels'>,
  records: SourceRecords,
): SourceWriteContext {
  return { records, views, levels }
}

/** Gives a `SourceError` of the handler its status. */
export function answering(handler: Handler): Handler {
  return withErrorStatus(SourceError, STATUS, handler)
}

/** What `:name` stands for. A route gives `nameIn` as its `resource`. @throws HttpError 400 if no source can have that name */
export function sourceName(request: FastifyRequest): string {
  const name = nameIn(request)
  if (SOURCE_NAME.test(name)) return name
  throw badRequest(
    'the name of a source has up to 63 small letters, digits, -, _ and ., and begins with a letter or digit',
  )
}

/** The error for a name without a record. It suggests only names that the caller may see. */
export function noSource(
  { sources }: SourceRecords,
  request: FastifyRequest,
  name: string,
  mayBeStale = false,
): SourceError {
  if (mayBeStale) return unknownWithoutLeader(name)
  const caller = callerOf(request)
  const meant = suggest(
    name,
    [...sources.values.keys()].filter((each) => caller.may('files:read', each)),
  )
  return new SourceError(
    'SRC_NOT_FOUND',
    `there is no source "${name}"; ${meant ? `did you mean "${meant}"?` : '`constellation files` lists them'}`,
  )
}

/**
 * Commits what `change` makes of the newest record, if the caller may, and resolves when this node shows the result. `change` is
 * called again after each lost race. The write fails, and is judged anew, if a project has begun to use the source meanwhile.
 * @throws HttpError 403; SourceError `SRC_REFUSED` or `SRC_BUSY`; ConsensusError as `read` and `propose`; what `change` throws
 */
export async function changeSource(
  writes: SourceWriteContext,
  request: FastifyRequest,
  reply: FastifyReply,
  name: string,
  change: Change,
): Promise<Source | null> {
  const call = operationCall(reply)
  const decide = async (old: Source | null) => {
    const source = change(old)
    if (source === undefined) return undefined
    return { source, operations: await judge(writes, request, reply, name, old, source) }
  }
  const source = await writes.records.change(name, decide, call)
  await writes.records.sources.refresh('default', call).catch(() => {
    // The write has committed, whatever has become of the leader since.
  })
  return source
}

/**
 * Whether the caller may give a source other files, or make a pushed one of this name. It changes nothing, so that a refusal can
 * come before long work. Answers the newest record.
 * @throws as `changeSource`
 */
export async function checkChange(
  writes: SourceWriteContext,
  request: FastifyRequest,
  reply: FastifyReply,
  name: string,
): Promise<Source | null> {
  const { value: old } = await writes.records.sources.at(name).read('consistent', operationCall(reply))
  await judge(writes, request, reply, name, old, { origin: old?.origin ?? null })
  return old
}

/**
 * Throws unless the caller may have a source fetched now. That brings only what the schedule would, but without a schedule it
 * decides what a project runs. Answers what must commit with the request for that to hold.
 * @throws HttpError 403; ConsensusError as `read`
 */
export async function judgeFetch(
  { views }: SourceWriteContext,
  request: FastifyRequest,
  reply: FastifyReply,
  { name, everyMs }: Source,
): Promise<readonly KvOperation[]> {
  if (everyMs !== null) return []
  const guard = await views.projectsGuard?.(false, operationCall(reply))
  if (views.projectsUsing?.(name).length)
    demandDeploy(request, `a project follows or mounts the source "${name}", which has no schedule`)
  return guard ? [guard] : []
}

/** Throws unless the change is allowed. Answers what must commit with it for that to hold. */
async function judge(
  writes: SourceWriteContext,
  request: FastifyRequest,
  reply: FastifyReply,
  name: string,
  old: Source | null,
  next: Pick<Source, 'origin'> | null,
): Promise<readonly KvOperation[]> {
  const { records, views } = writes
  const hasNewOrigin = next !== null && !isDeepStrictEqual(old?.origin, next.origin)
  // Exclusive, so that two new sources cannot pass the bound together, and a secret is not removed while an origin takes it up.
  const guard = await views.projectsGuard?.(hasNewOrigin, operationCall(reply))
  // An upload may have taken long enough for the token to be revoked.
  await admitted(request)
  demand(request, [['files:write', name]])
  const users = views.projectsUsing?.(name) ?? []
  if (users.length > 0 && next === null) throw inUse(request, name, users)
  if (users.length > 0) demandDeploy(request, `a project follows or mounts the source "${name}"`)
  if (hasNewOrigin && (old?.origin?.secret ?? next.origin?.secret ?? null) !== null)
    demandDeploy(request, 'an origin with a secret sends it to its server')
  const secret = next?.origin?.secret
  // The name is not repeated, for it may be a password by mistake.
  if (hasNewOrigin && secret && !views.clusterSecret?.(secret))
    throw new SourceError(
      'SRC_REFUSED',
      'the cluster has no secret of the name that --secret gives, or cannot decrypt it; store it first with `constellation secrets set NAME`',
    )
  if (old === null) {
    await records.sources.refresh('stale')
    checkRoom(writes)
  }
  return guard ? [guard] : []
}

function demandDeploy(request: FastifyRequest, why: string): void {
  try {
    demand(request, [['project:write']])
  } catch (error) {
    if (!(error instanceof HttpError) || error.statusCode !== 403) throw error
    throw new HttpError('HTTP_FORBIDDEN', 403, `${error.message}, which is needed because ${why}`)
  }
}

function inUse(request: FastifyRequest, name: string, users: readonly string[]): SourceError {
  const who = callerOf(request).may('project:read')
    ? listed(users.map((user) => `"${user}"`))
    : counted(users.length, 'project')
  return new SourceError(
    'SRC_REFUSED',
    `the source "${name}" is used by ${who}; deploy a version without it, or remove the project`,
  )
}

function checkRoom({ records, levels }: SourceWriteContext): void {
  const older = levels.refusal(LEVEL.features)
  if (older !== null) throw new SourceError('SRC_REFUSED', older)
  if (records.sources.values.size >= SOURCES_MAX)
    throw new SourceError('SRC_REFUSED', `the cluster holds at most ${SOURCES_MAX} sources; remove one first`)
}
