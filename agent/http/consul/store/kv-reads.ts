import type { FastifyReply, FastifyRequest } from 'fastify'
import type { ByteKey, KvEntry, StateView } from '../../../../consensus/client.ts'
import { badRequest } from '../../base/errors.ts'
import { knownCaller } from '../../base/permissions.ts'
import { firstParam, hasParam } from '../../base/query.ts'
import { keyText, pathTail, textKey } from '../../base/raw-path.ts'
import { renderJson } from '../../base/replies.ts'
import type { HttpContext } from '../../collaborators.ts'
import { type DecisionQuery, readDecisions } from '../../reads/decision-reads.ts'
import type { ListFormat } from '../../reads/key-listings.ts'
import { kvJson } from '../../reads/kv-entry.ts'
import { markFiltered } from '../../reads/readable.ts'
import { isShared } from '../../reads/user-keys.ts'

/** Fingerprint of a missing key. */
const MISSING = 'missing'

/** GET /v1/kv/*: one key, `?raw`, `?recurse` or `?keys`. */
export async function readKv(
  context: HttpContext,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<FastifyReply> {
  const key = pathTail(request)
  const isRaw =
    ['keys', 'recurse'].every((name) => !hasParam(request.query, name)) && hasParam(request.query, 'raw')
  const body = await readDecisions(context, request, reply, queryOf(context, reply, key, isRaw))
  if (body === null) return reply.code(404).send()
  if (!isRaw) return reply.header('content-type', 'application/json').send(body)
  // A value can be anything, so a browser must not take it for a page.
  return reply
    .header('content-type', 'text/plain')
    .header('x-content-type-options', 'nosniff')
    .header('content-security-policy', 'sandbox')
    .send(body)
}

function queryOf(context: HttpContext, reply: FastifyReply, key: ByteKey, isRaw: boolean): DecisionQuery {
  const { request } = reply
  if (hasParam(request.query, 'keys'))
    return listQuery(context, reply, key, keysFormat(request, key), key === '')
  if (hasParam(request.query, 'recurse')) return listQuery(context, reply, key, entriesFormat(request), false)
  if (key === '') throw badRequest('Missing key name')
  return singleQuery(request, key, isRaw)
}

function singleQuery(request: FastifyRequest, key: ByteKey, raw: boolean): DecisionQuery {
  return keyQuery(key, (view) => {
    const entry = view.kvGet(key)
    if (entry === undefined) return null
    return raw ? Buffer.from(entry.value) : Buffer.from(renderJson(request, [kvJson(entry)]))
  })
}

/** The query for one key. */
export function keyQuery<B>(key: ByteKey, body: DecisionQuery<B>['body']): DecisionQuery<B> {
  return {
    selector: { kind: 'key', key },
    index: (view) => view.kvGet(key)?.modifyIndex ?? view.kvPrefixIndex(key),
    fingerprint: (view) => (view.kvGet(key) === undefined ? MISSING : undefined),
    body,
  }
}

function entriesFormat(request: FastifyRequest): ListFormat {
  return {
    name: `entries ${hasParam(request.query, 'pretty')}`,
    render: (entries) => renderJson(request, entries.map(kvJson)),
  }
}

function keysFormat(request: FastifyRequest, prefix: ByteKey): ListFormat {
  // Consul had the second spelling first, and still accepts it.
  const separator = firstParam(request.query, 'separator') ?? firstParam(request.query, 'seperator') ?? ''
  const fold = (entries: readonly KvEntry[]) => foldKeys(entries, prefix, textKey(separator))
  return {
    name: `keys ${hasParam(request.query, 'pretty')} ${separator}`,
    render(entries, before) {
      const keys = before === undefined ? fold(entries) : fold([before, ...entries]).slice(1)
      return renderJson(request, keys.map(keyText))
    },
  }
}

/** `mayBeEmpty`: a list without entries is an answer, and no 404. */
function listQuery(
  { listings }: HttpContext,
  reply: FastifyReply,
  prefix: ByteKey,
  format: ListFormat,
  mayBeEmpty: boolean,
): DecisionQuery {
  const listingOf = (view: StateView) => listings.of(view, prefix, format, knownCaller(reply.request))
  const isPartial = () => isShared(prefix) || !knownCaller(reply.request).mayBelow('key:read', prefix)
  return {
    selector: { kind: 'prefix', prefix },
    index: (view) => view.kvPrefixIndex(prefix),
    fingerprint: (view) => (isPartial() ? listingOf(view).fingerprint : undefined),
    body(view) {
      const listing = listingOf(view)
      if (listing.isFiltered) markFiltered(reply)
      return listing.entries.length > 0 || mayBeEmpty ? (client) => listings.body(listing, client) : null
    },
  }
}

/**
 * Cuts each key after the first separator beyond the prefix. Entries are sorted, so equal results are neighbours and listed once.
 */
function foldKeys(entries: readonly KvEntry[], prefix: ByteKey, separator: ByteKey): ByteKey[] {
  const keys: ByteKey[] = []
  for (const { key } of entries) {
    const at = separator === '' ? -1 : key.indexOf(separator, prefix.length)
    const folded = at < 0 ? key : key.slice(0, at + separator.length)
    if (keys.at(-1) !== folded) keys.push(folded)
  }
  return keys
}
