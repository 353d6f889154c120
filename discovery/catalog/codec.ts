import { diffRecords } from './delta.ts'
import type { DigestEntry } from './digest.ts'
import { CatalogError } from './errors.ts'
import { LIMITS } from './limits.ts'
import { readFacts } from './node-facts.ts'
import type { EntrySeals, EntryWithText, SealedNodeRecord } from './sealed-record.ts'
import {
  checkReferences,
  readCheck,
  readCounter,
  readFields,
  readList,
  readMeta,
  readService,
  readText,
  readVersion,
  type UncheckedFields,
} from './shapes.ts'
import { readStamp, type Stamp } from './stamp.ts'
import type { HealthCheck, NodeRecord, RecordVersion, ServiceInstance } from './types.ts'

/** The change of a record from sequence `from` to the version of its stamp, within one incarnation. */
export interface SignedDelta {
  readonly stamp: Stamp
  readonly from: number
  /** New or changed. */
  readonly services: readonly EntryWithText<ServiceInstance>[]
  readonly checks: readonly EntryWithText<HealthCheck>[]
  readonly removedServices: readonly string[]
  readonly removedChecks: readonly string[]
}

/** A message on the topic `catalog`. `version` announces a change that is too large for gossip and has to be fetched. */
export type GossipMessage =
  | { readonly type: 'delta'; readonly delta: SignedDelta }
  | { readonly type: 'version'; readonly stamp: Stamp }

/** A whole record as sent. Its texts are not parsed yet. */
export interface RecordMessage {
  readonly stamp: Stamp
  readonly head: string
  readonly services: readonly string[]
  readonly checks: readonly string[]
}

/** Requests and answers on the channel `catalog`. */
export type CatalogMessage =
  /** "Do you have the same records as I?" `own`: the version of the sender's own record. */
  | { readonly type: 'compare'; readonly digest: string; readonly own: RecordVersion }
  | { readonly type: 'same'; readonly yours?: PreviousIncarnation }
  /** "I have these." `yours`: a previous incarnation of the receiver, see {@link PreviousIncarnation}. */
  | {
      readonly type: 'digest'
      readonly entries: readonly DigestEntry[]
      readonly yours?: PreviousIncarnation
    }
  /** "I have these, which are newer than yours." Answered by `same`. */
  | { readonly type: 'offer'; readonly entries: readonly DigestEntry[] }
  | { readonly type: 'fetch'; readonly ids: readonly string[] }
  /** As many of the requested records as fit. The rest has to be requested again. */
  | { readonly type: 'records'; readonly records: readonly RecordMessage[] }
  | { readonly type: 'error'; readonly message: string }

/** A version of a node's record that others remember and that the node's own version does not exceed, because it lost its memory. */
export interface PreviousIncarnation {
  readonly stamp: Stamp
  /** The node had left or was forgotten, so records of this incarnation or an older one are refused. */
  readonly buried: boolean
}

/** Largest gossiped change. A larger one is announced and fetched. */
export const GOSSIP_BYTES_MAX = 64 * 1024
/** Most bytes of records in one answer. One record always fits. */
export const ANSWER_BYTES_MAX = 1024 * 1024
/** Most members in one digest or request. */
export const ENTRIES_MAX = 4096

const FORMAT = 2
const MESSAGE_BYTES_MAX = 4 * ANSWER_BYTES_MAX
/** Name, address, meta and facts with every character escaped. */
const HEAD_CHARS_MAX = 320 * 1024

/** Encodes a change for the topic, or only its announcement if it is too large. */
export function encodeDelta(delta: SignedDelta): Uint8Array {
  const { stamp, from, services, checks, removedServices, removedChecks } = delta
  const bytes = toBytes({
    type: 'delta',
    stamp,
    from,
    services: services.map(({ text }) => text),
    checks: checks.map(({ text }) => text),
    removedServices,
    removedChecks,
  })
  return bytes.length <= GOSSIP_BYTES_MAX ? bytes : encodeVersion(stamp)
}

/** The change between two sealed records of this node of the same incarnation. */
export function deltaBetween(
  before: SealedNodeRecord,
  after: SealedNodeRecord,
  seals: EntrySeals,
): SignedDelta {
  const step = diffRecords(before.record, after.record)
  return {
    stamp: after.stamp,
    from: before.stamp.sequence,
    services: step.services.map((entry) => ({ entry, text: seals.service(entry).text })),
    checks: step.checks.map((entry) => ({ entry, text: seals.check(entry).text })),
    removedServices: step.removedServices,
    removedChecks: step.removedChecks,
  }
}

/** Encodes the announcement of a record that has to be fetched. */
export function encodeVersion(stamp: Stamp): Uint8Array {
  return toBytes({ type: 'version', stamp })
}

/** Reads a message of the topic without verifying its signature. @throws CatalogError `CAT_BAD_MESSAGE` */
export function decodeGossip(bytes: Uint8Array): GossipMessage {
  return guarded(() => {
    const fields = fromBytes(bytes)
    const stamp = readStamp(readFields(fields.stamp, 'stamp'))
    if (fields.type === 'delta') return { type: 'delta', delta: readDelta(stamp, fields) }
    if (fields.type === 'version') return { type: 'version', stamp }
    throw new CatalogError('CAT_BAD_MESSAGE', 'unknown type')
  })
}

/** The message for a whole record, with the texts as its owner wrote them. */
export function recordMessage({ record, stamp, head }: SealedNodeRecord, seals: EntrySeals): RecordMessage {
  return {
    stamp,
    head,
    services: [...record.services.values()].map((entry) => seals.service(entry).text),
    checks: [...record.checks.values()].map((entry) => seals.check(entry).text),
  }
}

/** Encodes a request or an answer. Records beyond `ANSWER_BYTES_MAX` are left out. */
export function encodeMessage(message: CatalogMessage): Uint8Array {
  if (message.type === 'digest' || message.type === 'offer') {
    const entries = message.entries.map(({ id, incarnation, sequence }) => [id, incarnation, sequence])
    return toBytes({ ...message, entries })
  }
  if (message.type !== 'records') return toBytes({ ...message })
  const records: RecordMessage[] = []
  let chars = 0
  for (const record of message.records) {
    chars += charsOf(record)
    if (records.length > 0 && chars > ANSWER_BYTES_MAX) break
    records.push(record)
  }
  return toBytes({ type: 'records', records })
}

/** Reads a request or an answer. @throws CatalogError `CAT_BAD_MESSAGE` */
export function decodeMessage(bytes: Uint8Array): CatalogMessage {
  return guarded(() => {
    const fields = fromBytes(bytes)
    const { type } = fields
    switch (type) {
      case 'compare':
        return {
          type,
          digest: readText(fields.digest, 64, 64, 'digest'),
          own: readVersion(readFields(fields.own, 'own')),
        }
      case 'same':
        return { type, ...readYours(fields) }
      case 'digest':
        return { type, entries: readEntries(fields), ...readYours(fields) }
      case 'offer':
        return { type, entries: readEntries(fields) }
      case 'fetch':
        return { type, ids: readIds(fields.ids, ENTRIES_MAX, LIMITS.peerIdChars) }
      case 'records':
        return { type, records: readList(fields.records, ENTRIES_MAX, 'records').map(readRecordMessage) }
      case 'error':
        return { type, message: readText(fields.message, 0, LIMITS.textChars, 'message') }
      default:
        throw new CatalogError('CAT_BAD_MESSAGE', 'unknown type')
    }
  })
}

/** A record parsed from a message, with the original text of each entry. */
interface OpenedRecord {
  readonly record: NodeRecord
  readonly services: readonly EntryWithText<ServiceInstance>[]
  readonly checks: readonly EntryWithText<HealthCheck>[]
}

/**
 * Parses the texts of a record. The caller must verify that the owner has signed them.
 * @throws CatalogError `CAT_BAD_MESSAGE`; `CAT_TOO_LARGE` when the record exceeds the limit
 */
export function openRecord(message: RecordMessage): OpenedRecord {
  return guarded(() => {
    const bytes = [...message.services, ...message.checks].reduce(
      (sum, text) => sum + Buffer.byteLength(text) + 1,
      0,
    )
    if (bytes > LIMITS.recordBytes) throw tooLarge(bytes)
    const fields = parse(readText(message.head, 2, HEAD_CHARS_MAX, 'head'), 'head')
    const services = message.services.map((text) => written(text, readService))
    const checks = message.checks.map((text) => written(text, readCheck))
    const { id, incarnation, sequence } = message.stamp
    const record: NodeRecord = Object.freeze({
      id,
      name: readText(fields.name, 1, LIMITS.nodeNameChars, 'the name of a node'),
      address: readText(fields.address, 0, LIMITS.addressChars, 'the address of a node'),
      version: Object.freeze({ incarnation, sequence }),
      meta: readMeta(fields.meta, 'the meta of a node'),
      ...(fields.facts === undefined ? {} : { facts: readFacts(fields.facts) }),
      services: byId(services),
      checks: byId(checks),
    })
    checkReferences(record)
    return { record, services, checks }
  })
}

/** The error for a record whose services and checks exceed the limit. */
export function tooLarge(bytes: number): CatalogError {
  return new CatalogError(
    'CAT_TOO_LARGE',
    `its services and checks have ${bytes} bytes as JSON, the limit is ${LIMITS.recordBytes}`,
  )
}

function readDelta(stamp: Stamp, fields: UncheckedFields): SignedDelta {
  const from = readCounter(fields.from, 'from')
  if (stamp.sequence <= from) throw new CatalogError('CAT_BAD_MESSAGE', 'a delta that goes nowhere')
  return {
    stamp,
    from,
    services: readTexts(fields.services, LIMITS.services, 'services').map((text) =>
      written(text, readService),
    ),
    checks: readTexts(fields.checks, LIMITS.checks, 'checks').map((text) => written(text, readCheck)),
    removedServices: readIds(fields.removedServices, LIMITS.services, LIMITS.idChars),
    removedChecks: readIds(fields.removedChecks, LIMITS.checks, LIMITS.idChars),
  }
}

function readRecordMessage(value: unknown): RecordMessage {
  const fields = readFields(value, 'a record')
  return {
    stamp: readStamp(readFields(fields.stamp, 'stamp')),
    head: readTexts([fields.head], 1, 'head')[0] ?? '',
    services: distinct(readTexts(fields.services, LIMITS.services, 'services')),
    checks: distinct(readTexts(fields.checks, LIMITS.checks, 'checks')),
  }
}

/** Refuses duplicate texts: the digest covers a set, so it would not reveal them. */
function distinct(texts: readonly string[]): readonly string[] {
  if (new Set(texts).size !== texts.length)
    throw new CatalogError('CAT_BAD_MESSAGE', 'an entry is there twice')
  return texts
}

function readYours(fields: UncheckedFields): { readonly yours?: PreviousIncarnation } {
  if (fields.yours === undefined) return {}
  const { stamp, buried } = readFields(fields.yours, 'yours')
  if (typeof buried !== 'boolean') throw new CatalogError('CAT_BAD_MESSAGE', 'buried is no boolean')
  return { yours: { stamp: readStamp(readFields(stamp, 'stamp')), buried } }
}

function readEntries(fields: UncheckedFields): DigestEntry[] {
  return readList(fields.entries, ENTRIES_MAX, 'entries').map((value) => {
    const [id, incarnation, sequence] = readList(value, 3, 'a digest entry')
    return { id: readText(id, 1, LIMITS.peerIdChars, 'id'), ...readVersion({ incarnation, sequence }) }
  })
}

/**
 * Reads texts as their owner wrote them. Lone surrogates are refused: they all hash alike, so whoever relays a text could
 * replace one with another.
 */
function readTexts(value: unknown, max: number, what: string): string[] {
  return readList(value, max, what).map((text) => {
    const read = readText(text, 2, MESSAGE_BYTES_MAX, what)
    if (!read.isWellFormed()) throw new CatalogError('CAT_BAD_MESSAGE', `${what} is no Unicode text`)
    return read
  })
}

function readIds(value: unknown, max: number, charsMax: number): string[] {
  return readList(value, max, 'ids').map((id) => readText(id, 1, charsMax, 'an id'))
}

function written<T>(text: string, read: (value: unknown) => T): EntryWithText<T> {
  return { entry: read(parse(text, 'an entry')), text }
}

/** @throws CatalogError `CAT_BAD_MESSAGE` when two entries share an id: one of them would be signed but missing */
function byId<T extends { readonly id: string }>(
  entries: readonly EntryWithText<T>[],
): ReadonlyMap<string, T> {
  const out = new Map(entries.map(({ entry }) => [entry.id, entry]))
  if (out.size !== entries.length) throw new CatalogError('CAT_BAD_MESSAGE', 'two entries have one id')
  return out
}

function charsOf({ head, services, checks }: RecordMessage): number {
  return [...services, ...checks].reduce((sum, text) => sum + text.length, head.length)
}

function parse(text: string, what: string): UncheckedFields {
  return readFields(JSON.parse(text), what)
}

function toBytes(value: object): Uint8Array {
  return Buffer.from(JSON.stringify({ format: FORMAT, ...value }))
}

function fromBytes(bytes: Uint8Array): UncheckedFields {
  if (bytes.length > MESSAGE_BYTES_MAX) throw new CatalogError('CAT_BAD_MESSAGE', 'too large')
  const fields = parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes), 'a message')
  if (fields.format !== FORMAT) throw new CatalogError('CAT_BAD_MESSAGE', 'unknown format')
  return fields
}

/** Turns every error about received data into `CAT_BAD_MESSAGE`, except `CAT_TOO_LARGE`. */
function guarded<T>(read: () => T): T {
  try {
    return read()
  } catch (cause) {
    if (cause instanceof CatalogError && cause.code === 'CAT_TOO_LARGE') throw cause
    const reason = cause instanceof CatalogError ? cause.message : 'not JSON'
    throw new CatalogError('CAT_BAD_MESSAGE', `a catalog message could not be read: ${reason}`, { cause })
  }
}
