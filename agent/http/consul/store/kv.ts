import type { FastifyReply, FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import type { ByteKey, Command } from '../../../../consensus/client.ts'
import { parseGoDuration } from '../../../../runtime/duration.ts'
import { bodyBytes } from '../../base/body.ts'
import { badRequest, HttpError, refused } from '../../base/errors.ts'
import { leaderCall } from '../../base/leader-call.ts'
import { denied, knownCaller } from '../../base/permissions.ts'
import { firstParam, hasParam, isEmpty, sortedQuery } from '../../base/query.ts'
import { pathTail } from '../../base/raw-path.ts'
import { sendJson } from '../../base/replies.ts'
import { query } from '../../base/schemas.ts'
import type { HttpContext } from '../../collaborators.ts'
import { isShared } from '../../reads/user-keys.ts'
import type { RouteTable } from '../../route-table.ts'
import { DONE, KvEntrySchema, KvKeysSchema, READ_QUERY, WRITE_ERRORS } from '../schemas.ts'
import { whyNotDeleted, whyNotWritten } from './cluster-keys.ts'
import { readKv } from './kv-reads.ts'
import { ownSession } from './session-permissions.ts'
import { deleteUserTree } from './user-trees.ts'

type Target = Pick<FastifyRequest, 'query' | 'originalUrl'>

const TTL_MIN_MS = 1_000
export const TTL_MAX_MS = 365 * 24 * 60 * 60_000
const UINT64_MAX = 2n ** 64n - 1n

/** The key-value store: /v1/kv/* (Consul KV API). */
export function addKvRoutes(routes: RouteTable, context: HttpContext): void {
  routes.add({
    method: 'GET',
    url: '/v1/kv/*',
    wildcard: 'key',
    permission: 'key:read',
    resource: (request) =>
      hasParam(request.query, 'keys') || hasParam(request.query, 'recurse') ? null : pathTail(request),
    summary: 'Read a key, or everything below a prefix. Blocks with ?index.',
    query: query({
      ...READ_QUERY,
      raw: 'Answer the bytes of the value',
      recurse: 'Answer every entry whose key starts with the given one',
      keys: 'Answer the keys only',
      separator: 'With keys: cut each key after the first separator beyond the prefix',
    }),
    responses: {
      200: {
        description: 'Entries, keys, or with ?raw the value',
        json: Type.Union([KvEntrySchema, KvKeysSchema]),
      },
      404: { description: 'No such key' },
    },
    handler: (request, reply) => readKv(context, request, reply),
  })
  routes.add({
    method: 'PUT',
    url: '/v1/kv/*',
    wildcard: 'key',
    permission: 'key:write',
    rules: 'with-proposal',
    resource: pathTail,
    summary: 'Write a key. The body is the value, at most `kv.value_bytes_max`.',
    query: query({
      ttl: 'How long the key lives unless it is written again with a ttl, e.g. 30s; an extension',
      flags: 'Number of up to 64 bits, kept with the value',
      cas: 'Write only if ModifyIndex is this; 0 = only if the key is absent',
      acquire: 'Session that locks the key',
      release: 'Session that unlocks the key',
    }),
    responses: { 200: DONE, 413: 'Value too large', ...WRITE_ERRORS },
    bodyLimit: context.config.kv.valueBytesMax,
    handler: (request, reply) =>
      write(context, request, reply, putCommand(request, pathTail(request), bodyBytes(request))),
  })
  routes.add({
    method: 'DELETE',
    url: '/v1/kv/*',
    wildcard: 'key',
    permission: 'key:write',
    rules: 'with-proposal',
    resource: pathTail,
    summary: 'Delete a key, or everything below a prefix.',
    query: query({
      recurse: 'Delete every key that starts with the given one',
      cas: 'Delete only if ModifyIndex is this',
    }),
    responses: { 200: DONE },
    handler: (request, reply) => remove(context, request, reply),
  })
}

async function write(
  context: HttpContext,
  request: FastifyRequest,
  reply: FastifyReply,
  command: Command,
): Promise<FastifyReply> {
  const isLock = command.type === 'kv.acquire' || command.type === 'kv.release'
  if (isLock && knownCaller(request).kind !== 'open') await ownSession(context, reply, command.session)
  const result = await context.quota.propose(command, leaderCall(reply))
  if (result.error !== undefined) throw refused(result.error)
  return sendJson(request, reply, result.ok)
}

/** The command for a PUT with these parameters. @throws HttpError */
export function putCommand(request: Target, key: ByteKey, value: Uint8Array): Command {
  if (key === '') throw badRequest('Missing key name')
  allow(whyNotWritten(key))
  if (isEmpty(request.query)) return { type: 'kv.set', key, value, flags: 0n }
  refuseConflict(request, ['cas', 'acquire', 'release'])
  refuseConflict(request, ['ttl', 'acquire', 'release'])
  const flags = parseFlags(firstParam(request.query, 'flags') ?? '')
  for (const type of ['acquire', 'release'] as const) {
    if (!hasParam(request.query, type)) continue
    const session = firstParam(request.query, type) ?? ''
    if (session === '') throw refused('missing session')
    return { type: `kv.${type}`, key, value, flags, session }
  }
  const cas = parseCas(request)
  const ttlMs = parseTtl(request)
  return {
    type: 'kv.set',
    key,
    value,
    flags,
    ...(cas === undefined ? {} : { cas }),
    ...(ttlMs === undefined ? {} : { ttlMs }),
  }
}

async function remove(
  context: HttpContext,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<FastifyReply> {
  const key = pathTail(request)
  refuseConflict(request, ['recurse', 'cas'])
  if (hasParam(request.query, 'recurse')) {
    allow(whyNotWritten(key))
    const caller = knownCaller(request)
    if (!caller.mayBelow('key:write', key)) throw denied(caller, ['key:write', key])
    if (!isShared(key)) return write(context, request, reply, { type: 'kv.deleteTree', prefix: key })
    await removeUserTree(context, reply, key)
    return sendJson(request, reply, true)
  }
  if (key === '') throw badRequest('Missing key name')
  allow(whyNotDeleted(key))
  const cas = parseCas(request)
  return write(context, request, reply, { type: 'kv.delete', key, ...(cas === undefined ? {} : { cas }) })
}

/** Deletes what users have below a prefix that keys of the cluster have in common with them. */
async function removeUserTree(
  { consensus }: HttpContext,
  reply: FastifyReply,
  prefix: ByteKey,
): Promise<void> {
  const call = leaderCall(reply)
  const { view } = await consensus.read('default', call)
  const operations = deleteUserTree(view, prefix)
  const { ok } = await consensus.propose({ type: 'kv.txn', operations }, call)
  if (ok) return
  // Only the size of the trees can be too much for a transaction. Then they go one after the other.
  for (const { verb, key } of operations) {
    const command: Command =
      verb === 'delete' ? { type: 'kv.delete', key } : { type: 'kv.deleteTree', prefix: key }
    await consensus.propose(command, call)
  }
}

/** @throws HttpError 403 with this reason, unless it is null */
function allow(reason: string | null): void {
  if (reason !== null) throw new HttpError('HTTP_FORBIDDEN', 403, reason)
}

function refuseConflict(request: Target, names: readonly string[]): void {
  if (names.filter((name) => hasParam(request.query, name)).length > 1) {
    throw badRequest(`Conflicting flags: ${sortedQuery(request.originalUrl)}\n`)
  }
}

/** The ModifyIndex that `?cas` asks for; undefined without it. @throws HttpError 400 */
export function parseCas(request: Target): number | undefined {
  if (!hasParam(request.query, 'cas')) return undefined
  const value = parseUint64('cas', firstParam(request.query, 'cas') ?? '')
  // A larger index is not exact as a number. None exists either, so the comparison fails all the same.
  return Number(value > BigInt(Number.MAX_SAFE_INTEGER) ? BigInt(Number.MAX_SAFE_INTEGER) : value)
}

function parseTtl(request: Target): number | undefined {
  if (!hasParam(request.query, 'ttl')) return undefined
  const text = firstParam(request.query, 'ttl') ?? ''
  let ms = Number.NaN
  try {
    ms = parseGoDuration(text)
  } catch {
    // The refusal below says what is allowed.
  }
  if (ms >= TTL_MIN_MS && ms <= TTL_MAX_MS) return ms
  throw badRequest(`Invalid ttl: ${JSON.stringify(text)} is not a duration from 1s to 8760h`)
}

function parseFlags(text: string): bigint {
  return text === '' ? 0n : parseUint64('flags', text)
}

function parseUint64(name: string, text: string): bigint {
  const value = /^\d{1,20}$/.test(text) ? BigInt(text) : -1n
  if (value < 0n || value > UINT64_MAX) {
    throw badRequest(`Invalid ${name}: ${JSON.stringify(text)} is not a number of 64 bits`)
  }
  return value
}
