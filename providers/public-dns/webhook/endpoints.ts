import { fieldsOf, parseJson } from '../../../runtime/json.ts'
import { unusable } from '../writing/http.ts'
import { canonicalName, canonicalValue, isWithin, type ListedRecord } from '../writing/records.ts'

/** What messages call the service. */
export const PLUGIN = 'the webhook plugin'

/** The records of one name and type, as external-dns writes them. One that was read keeps its other fields, to be sent back with it. */
export interface WebhookEndpoint {
  readonly dnsName: string
  readonly recordType: string
  readonly targets: readonly string[]
  readonly recordTTL?: number
  readonly setIdentifier?: unknown
}

/** One target of an endpoint. */
export interface PluginRecord extends ListedRecord {
  readonly endpoint: WebhookEndpoint
}

/** @throws DnsWriterError `DNS_UNAVAILABLE` unless the text is a list of endpoints */
export function decodeEndpoints(text: string): readonly WebhookEndpoint[] {
  const list = parseJson(text)
  // Go writes an empty list as null.
  if (list === null) return []
  if (!Array.isArray(list)) throw unusable(PLUGIN, 'it is no list of endpoints')
  return list.map(fieldsOf).map((fields) => {
    const { dnsName, recordType, recordTTL = 0 } = fields
    const targets = fields.targets ?? []
    if (
      typeof dnsName !== 'string' ||
      typeof recordType !== 'string' ||
      typeof recordTTL !== 'number' ||
      !isTexts(targets)
    ) {
      throw unusable(PLUGIN, 'an endpoint is malformed')
    }
    return { ...fields, dnsName, recordType, targets }
  })
}

/** The records of some endpoints. A TTL of 0 stands for none. */
export function recordsOf(endpoints: readonly WebhookEndpoint[]): readonly PluginRecord[] {
  return endpoints.flatMap((endpoint) => {
    const { dnsName, recordType: type, recordTTL: ttlSeconds = 0, targets } = endpoint
    const name = canonicalName(dnsName)
    return targets.map((target) => ({
      name,
      type,
      value: canonicalValue(type, target),
      ttlSeconds,
      proxied: false,
      endpoint,
    }))
  })
}

/**
 * Reads the domain filter of a plugin, and answers a test for names. A filter of regular expressions lets all names pass here: the
 * plugin applies it itself.
 * @throws DnsWriterError `DNS_UNAVAILABLE`
 */
export function decodeFilter(text: string): (name: string) => boolean {
  const filter = parseJson(text)
  const fields = fieldsOf(filter)
  const [include, exclude] = [fields.include ?? fields.filters ?? [], fields.exclude ?? []]
  if (typeof filter !== 'object' || !isTexts(include) || !isTexts(exclude))
    throw unusable(PLUGIN, 'it is no domain filter')
  const covers = (domains: readonly string[], name: string): boolean =>
    domains
      .map(canonicalName)
      .some((domain) => (domain.startsWith('.') ? name.endsWith(domain) : isWithin(name, domain)))
  return (name) =>
    (include.every((domain) => domain === '') || covers(include, name)) && !covers(exclude, name)
}

function isTexts(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((each) => typeof each === 'string')
}
