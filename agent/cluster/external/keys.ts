import { type ByteKey, CATALOG_PREFIX, keyToText, textToKey } from '../../../consensus/client.ts'

/*
 * Declarations are kept in keys below `CATALOG_PREFIX`, one for each node, service and check. So they are in the log, in snapshots
 * and in backups, and can be watched like any key. Names and ids are percent-encoded, because they may contain a slash.
 */

/** What a key below the prefix is about. */
export type ExternalKey =
  | { readonly kind: 'node'; readonly node: string }
  | { readonly kind: 'service' | 'check'; readonly node: string; readonly id: string }

/** The key of an external node. @throws URIError if the name is not well-formed Unicode */
export function nodeKey(node: string): ByteKey {
  return textToKey(`${CATALOG_PREFIX}node/${encodeURIComponent(node)}`)
}

/** The key of an external service or check. @throws URIError if a name is not well-formed Unicode */
export function partKey(kind: 'service' | 'check', node: string, id: string): ByteKey {
  return textToKey(`${CATALOG_PREFIX}${kind}/${encodeURIComponent(node)}/${encodeURIComponent(id)}`)
}

/** The prefix of all external services, or checks, of one node. @throws URIError as `nodeKey` */
export function partPrefix(kind: 'service' | 'check', node: string): ByteKey {
  return textToKey(`${CATALOG_PREFIX}${kind}/${encodeURIComponent(node)}/`)
}

/** What a key below the prefix is about; null if no declaration can have written it. */
export function parseExternalKey(key: ByteKey): ExternalKey | null {
  const [kind, ...encoded] = keyToText(key).slice(CATALOG_PREFIX.length).split('/')
  const [node, id] = encoded.map(decode)
  if (kind === 'node' && encoded.length === 1 && node) return { kind, node }
  if ((kind === 'service' || kind === 'check') && encoded.length === 2 && node && id)
    return { kind, node, id }
  return null
}

function decode(part: string): string | null {
  try {
    return decodeURIComponent(part)
  } catch {
    return null
  }
}
