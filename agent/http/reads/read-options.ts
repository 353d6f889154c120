import type { FastifyReply, FastifyRequest } from 'fastify'
import type { Consistency } from '../../../consensus/client.ts'
import { parseGoDuration } from '../../../runtime/duration.ts'
import { badRequest } from '../base/errors.ts'
import { firstParam, hasParam } from '../base/query.ts'
import type { HttpContext } from '../collaborators.ts'
import { DEFAULT_WAIT_MS, MAX_WAIT_MS } from './blocking.ts'

/** Largest value of the header: clients multiply it into nanoseconds in 64 bits. */
const LAST_CONTACT_MAX_MS = 2 ** 31 - 1

/** The parameters that every read from the store takes. */
export interface ReadOptions {
  readonly consistency: Consistency
  /** A stale read is good enough if the leader was heard from within this time; null = whenever. */
  readonly maxStaleMs: number | null
  /** 0 = do not wait. */
  readonly index: number
  readonly waitMs: number
}

/** What the headers of a store read say. */
export interface ReadMeta extends ContactState {
  readonly index: number | bigint
  readonly consistency: Consistency
}

/** Whether this node knows a leader, and when it last heard from it. */
interface ContactState {
  readonly knownLeader: boolean
  readonly lastContactMs: number
}

/** Decodes `index`, `wait`, `stale`, `max_stale`, `cached` and `consistent`. @throws HttpError 400 with Consul's texts. */
export function readOptions({ query }: Pick<FastifyRequest, 'query'>): ReadOptions {
  const maxStale = firstParam(query, 'max_stale') ?? ''
  const cached = hasParam(query, 'cached')
  const stale = hasParam(query, 'stale') || maxStale !== ''
  const consistent = hasParam(query, 'consistent')
  if (stale && consistent) {
    throw badRequest('Cannot specify ?stale with ?consistent, conflicting semantics.')
  }
  if (cached && consistent) {
    throw badRequest('Cannot specify ?cached with ?consistent, conflicting semantics.')
  }
  return {
    // There is no cache of answers. The node's own copy of the state serves as well.
    consistency: stale || cached ? 'stale' : consistent ? 'consistent' : 'default',
    maxStaleMs: maxStale === '' ? null : parseMaxStale(maxStale),
    index: parseIndex(firstParam(query, 'index') ?? ''),
    waitMs: parseWait(firstParam(query, 'wait') ?? ''),
  }
}

function parseIndex(text: string): number {
  // Spring sends -1 before it knows an index.
  if (text === '' || /^-\d+$/.test(text)) return 0
  if (!/^\d{1,20}$/.test(text)) throw badRequest('Invalid index')
  return Math.min(Number(text), Number.MAX_SAFE_INTEGER)
}

function parseMaxStale(text: string): number {
  try {
    return Math.max(0, parseGoDuration(text))
  } catch {
    throw badRequest('Invalid max_stale value')
  }
}

/** The `wait` of a query in milliseconds. @throws HttpError 400 `Invalid wait time`. */
export function parseWait(text: string): number {
  if (text === '') return DEFAULT_WAIT_MS
  let waitMs: number
  try {
    waitMs = parseGoDuration(text)
  } catch {
    throw badRequest('Invalid wait time')
  }
  return waitMs <= 0 ? DEFAULT_WAIT_MS : Math.min(waitMs, MAX_WAIT_MS)
}

/** Sets Consul's four headers. They always go together, because Go's client stops reading them at the first that is missing. */
export function setReadHeaders(reply: FastifyReply, state: ReadMeta): void {
  reply.header('x-consul-index', shownIndex(state))
  setContactHeaders(reply, state)
  // The node's own copy is the cache: it has every answer, and changes are pushed to it.
  if (hasParam(reply.request.query, 'cached')) reply.header('x-cache', 'HIT').header('age', '0')
  reply.header('x-consul-effective-consistency', shownConsistency(state))
}

/** The same four headers as lines of text. */
export function readHeaderLines(state: ReadMeta): string {
  return (
    `x-consul-index: ${shownIndex(state)}\r\nx-consul-knownleader: ${state.knownLeader}\r\n` +
    `x-consul-lastcontact: ${shownContact(state)}\r\nx-consul-effective-consistency: ${shownConsistency(state)}\r\n`
  )
}

function shownIndex({ index }: ReadMeta): string {
  return String(index < 1 ? 1 : index)
}

function shownConsistency({ consistency }: ReadMeta): string {
  return consistency === 'default' ? 'leader' : consistency
}

function shownContact({ lastContactMs }: ContactState): string {
  return String(Math.round(Math.min(Math.max(0, lastContactMs), LAST_CONTACT_MAX_MS)))
}

/** The headers of a read that has no index. */
export function setContactHeaders(reply: FastifyReply, state: ContactState): void {
  reply.header('x-consul-knownleader', String(state.knownLeader))
  reply.header('x-consul-lastcontact', shownContact(state))
}

/** Sets the headers of an answer out of what this node knows itself, with no leader asked. */
export function setOwnViewHeaders(
  reply: FastifyReply,
  { consensus }: Pick<HttpContext, 'consensus'>,
  index: number | bigint,
): void {
  const { leader, lastContactMs } = consensus.status()
  setReadHeaders(reply, { index, knownLeader: leader !== null, lastContactMs, consistency: 'stale' })
}
