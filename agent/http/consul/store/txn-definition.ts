import type { FastifyRequest } from 'fastify'
import type { ByteKey, KvOperation } from '../../../../consensus/client.ts'
import { keyToText } from '../../../../consensus/client.ts'
import { bodyJsonExact } from '../../base/body.ts'
import { badRequest, HttpError, RequestDecodeError } from '../../base/errors.ts'
import { Fields } from '../../base/fields.ts'
import { keyText, textKey } from '../../base/raw-path.ts'
import { whyNotDeleted, whyNotWritten } from './cluster-keys.ts'
import { type CatalogOperation, parseCatalogOperation } from './txn-catalog.ts'

/** How many operations a transaction may have. Vault tries exactly this many to find out whether it may. */
export const OPERATIONS_MAX = 128

const UINT64_MAX = 2n ** 64n - 1n
const WRITES = ['set', 'cas', 'lock', 'unlock']
const OF_PREFIXES = ['get-tree', 'delete-tree']
/** Go's client sends these with every operation. */
const UNSET: ReadonlyMap<string, unknown> = new Map(Object.entries({ Flags: 0, Index: 0, Session: '' }))

/** One operation as the client sent it, or `what` makes it impossible whatever the keys hold. */
type ParsedOperation = KvOperation | CatalogOperation | { readonly what: string }

/**
 * Reads the body of a transaction: an array of `{"KV":{…}}`, `{"Node":{…}}`, `{"Service":{…}}` and `{"Check":{…}}`.
 * @throws HttpError 400 `Failed to parse body: …`, 413 `Transaction contains too many operations (…)` and
 *   `Value for key "…" is too large (…)`.
 */
export function parseTransaction(
  request: FastifyRequest,
  { valueBytesMax }: { readonly valueBytesMax: number },
): readonly ParsedOperation[] {
  try {
    const body = bodyJsonExact(request)
    if (!Array.isArray(body)) throw new RequestDecodeError('the body must be a list of operations')
    if (body.length > OPERATIONS_MAX) {
      const text = `Transaction contains too many operations (${body.length} > ${OPERATIONS_MAX})`
      throw new HttpError('HTTP_TOO_LARGE', 413, text)
    }
    const operations = body.map(
      (item, at) => plainSet(item) ?? parseOperation(new Fields(item, `operation ${at}`), at),
    )
    for (const operation of operations) requireSize(operation, valueBytesMax)
    return operations
  } catch (error) {
    if (!(error instanceof HttpError) || error.statusCode !== 400) throw error
    throw badRequest(
      error instanceof RequestDecodeError ? `Failed to parse body: ${error.reason}` : error.message,
    )
  }
}

function requireSize(operation: ParsedOperation, valueBytesMax: number): void {
  if (!('value' in operation) || operation.value.length <= valueBytesMax) return
  const { value } = operation
  const key = 'key' in operation ? operation.key : operation.id
  const sizes = `${value.length} > ${valueBytesMax} bytes`
  throw new HttpError('HTTP_TOO_LARGE', 413, `Value for key "${keyText(key)}" is too large (${sizes})`)
}

/** True if none of the operations can change anything, so that no log entry is needed. */
export function isReadOnly(operations: readonly { readonly verb: string }[]): boolean {
  return operations.every(({ verb }) => verb.startsWith('get') || verb.startsWith('check'))
}

/** Reads a `set` as clients usually spell it, without searching for the other spellings. Null for anything else. */
function plainSet(item: { readonly KV?: Readonly<Record<string, unknown>> } | null): KvOperation | null {
  const fields = item?.KV
  if (fields?.Verb !== 'set') return null
  const { Key, Value } = fields
  if (typeof Key !== 'string' || typeof Value !== 'string' || Key === '' || !Key.isWellFormed()) return null
  const all: Readonly<Record<string, unknown>> = item ?? {}
  for (const name in all) if (name !== 'KV' && all[name] !== null) return null
  for (const name in fields) {
    if (name !== 'Verb' && name !== 'Key' && name !== 'Value' && fields[name] !== UNSET.get(name)) return null
  }
  const key = textKey(Key)
  return whyNotWritten(key) === null ? { verb: 'set', key, value: base64(Value), flags: 0n } : null
}

/** An operation for the audit log, without its value; nothing for one that is impossible. */
export function describeOperation(operation: ParsedOperation): readonly string[] {
  if ('what' in operation) return []
  return [
    `${operation.verb} ${'kind' in operation ? `${operation.kind} ${operation.node}` : keyToText(operation.key)}`,
  ]
}

function parseOperation(item: Fields, at: number): ParsedOperation {
  const declared = parseCatalogOperation(item, indexOf)
  if (declared !== null) return declared
  const fields = item.object('KV')
  if (fields === undefined) {
    throw badRequest(`Failed to parse body: operation ${at} has no KV, Node, Service or Check`)
  }
  const verb = fields.string('Verb').toLowerCase()
  const key = textKey(fields.string('Key'))
  if (key === '' && !OF_PREFIXES.includes(verb)) return { what: 'Must provide key' }
  const refusal = whyRefused(verb, key)
  if (refusal !== null) return { what: refusal }
  const index = safeIndex(fields, 'Index')
  const session = fields.string('Session')
  const write = WRITES.includes(verb)
    ? { value: base64(fields.string('Value')), flags: uint64(fields, 'Flags') }
    : NOTHING
  switch (verb) {
    case 'set':
      return { verb, key, ...write }
    case 'cas':
      return { verb, key, ...write, index }
    case 'lock':
    case 'unlock':
      return { verb, key, ...write, session }
    case 'check-index':
    case 'delete-cas':
      return { verb, key, index }
    case 'check-session':
      return { verb, key, session }
    case 'get':
    case 'get-or-empty':
    case 'get-tree':
    case 'check-not-exists':
    case 'delete':
    case 'delete-tree':
      return { verb, key }
    default:
      return { what: `unknown KV verb ${JSON.stringify(verb)}` }
  }
}

/** Consul, too, names a denied operation among the errors of its transaction. */
function whyRefused(verb: string, key: ByteKey): string | null {
  if (verb === 'delete' || verb === 'delete-cas') return whyNotDeleted(key)
  return WRITES.includes(verb) || verb === 'delete-tree' ? whyNotWritten(key) : null
}

const NOTHING = { value: new Uint8Array(), flags: 0n }

function indexOf(fields: Fields): number {
  return safeIndex(fields, 'ModifyIndex')
}

/** An index. One beyond the safe integers is lowered to their maximum, which no log reaches, so it still matches nothing. */
function safeIndex(fields: Fields, name: string): number {
  return Math.min(Number(uint64(fields, name)), Number.MAX_SAFE_INTEGER)
}

/** A whole number of up to 64 bits; 0 if absent. */
function uint64(fields: Fields, name: string): bigint {
  const value = fields.value(name)
  if (value === undefined) return 0n
  const number = typeof value === 'number' && Number.isInteger(value) ? BigInt(value) : value
  if (typeof number !== 'bigint' || number < 0n || number > UINT64_MAX) {
    throw badRequest(`Failed to parse body: ${name} must be a whole number of 64 bits`)
  }
  return number
}

/** Standard base64 (RFC 4648 §4); the padding may be missing. */
function base64(text: string): Uint8Array {
  const bytes = Buffer.from(text, 'base64')
  // Node skips what is not base64. The usual spelling comes back unchanged, which is quicker to see than the rules below.
  if (bytes.toString('base64') === text) return bytes
  const digits = text.replace(/[\r\n]/g, '').replace(/={1,2}$/, '')
  if (!/^[A-Za-z0-9+/]*$/.test(digits) || digits.length % 4 === 1) {
    throw badRequest('Failed to parse body: a Value is not base64')
  }
  return Buffer.from(digits, 'base64')
}
