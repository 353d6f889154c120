import { fieldsOf, parseJson } from '../../../runtime/json.ts'
import { quoted, unusable } from '../writing/http.ts'
import { canonicalName, canonicalValue, type ListedRecord } from '../writing/records.ts'

/** What surrounds every answer of the API. */
export interface Envelope {
  readonly status: number
  readonly isSuccess: boolean
  /** The codes of its errors. */
  readonly codes: readonly number[]
  /** The status and the errors, for a message. */
  readonly why: string
  readonly result: unknown
  /** How many entries all pages of a list have together. */
  readonly total: unknown
}

/** A record of Cloudflare. Each address is a record of its own. */
export interface CloudflareRecord extends ListedRecord {
  readonly id: string
  readonly comment: string
}

/** @throws DnsWriterError `DNS_UNAVAILABLE` for a failure of the service, and for a success that does not say so */
export function decodeEnvelope(status: number, text: string): Envelope {
  const { success, errors, result, result_info: info } = fieldsOf(parseJson(text))
  const problems = (Array.isArray(errors) ? errors : [])
    .map(fieldsOf)
    .flatMap(({ code, message }) =>
      typeof code === 'number' && typeof message === 'string' ? [{ code, message }] : [],
    )
  const why = quoted(
    [`HTTP ${status}`, ...problems.map(({ code, message }) => `${code} ${message}`)].join(', '),
  )
  if (status >= 500 || status === 408) throw unusable('Cloudflare', why)
  // The answer to a deletion may hold nothing but the result.
  const isSuccess = status < 300 && success !== false
  if (isSuccess && result === undefined) throw unusable('Cloudflare', 'it has no result')
  return {
    status,
    isSuccess,
    codes: problems.map(({ code }) => code),
    why,
    result,
    total: fieldsOf(info).total_count,
  }
}

/** Whether this can be the id of a zone or a record, which becomes a part of a path. */
export function isId(id: unknown): id is string {
  return typeof id === 'string' && /^[\w-]{1,64}$/.test(id)
}

/** The records of one page. @throws DnsWriterError `DNS_UNAVAILABLE` if one of them is malformed */
export function decodeRecords(result: unknown): readonly CloudflareRecord[] {
  if (!Array.isArray(result)) throw unusable('Cloudflare', 'it is no list of records')
  return result.map(fieldsOf).map(({ id, name, type, content, ttl, proxied, comment }) => {
    if (
      !isId(id) ||
      typeof name !== 'string' ||
      typeof type !== 'string' ||
      typeof content !== 'string' ||
      typeof ttl !== 'number'
    ) {
      throw unusable('Cloudflare', 'a record is malformed')
    }
    return {
      id,
      name: canonicalName(name),
      type,
      value: canonicalValue(type, content),
      ttlSeconds: ttl,
      proxied: proxied === true,
      comment: typeof comment === 'string' ? comment : '',
    }
  })
}
