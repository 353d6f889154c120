import type { KvEntry } from '../../../consensus/client.ts'
import { formatGoDuration } from '../../../runtime/duration.ts'
import { keyText } from '../base/raw-path.ts'

declare global {
  interface JSON {
    /** A value that JSON.stringify writes as this text (ECMAScript proposal "JSON.parse source text access"). */
    rawJSON(text: string): unknown
  }
}

/**
 * The JSON of an entry of the store, the same as Consul's: flags are digits (they reach 2^64−1), an empty value is null, and
 * `Session` is there only while the key is locked. `TTL` is our extension.
 */
export function kvJson(entry: KvEntry): Record<string, unknown> {
  const bytes = entry.value
  const json: Record<string, unknown> = {
    LockIndex: entry.lockIndex,
    Key: keyText(entry.key),
    // Raw JSON takes JSON.stringify off its fast path.
    Flags:
      entry.flags <= Number.MAX_SAFE_INTEGER ? Number(entry.flags) : JSON.rawJSON(entry.flags.toString()),
    Value:
      bytes.length === 0
        ? null
        : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('base64'),
  }
  if (entry.session !== null) json.Session = entry.session
  if (entry.ttl !== undefined) json.TTL = formatGoDuration(entry.ttl.ms)
  json.CreateIndex = entry.createIndex
  json.ModifyIndex = entry.modifyIndex
  return json
}
