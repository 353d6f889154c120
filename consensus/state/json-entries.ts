import { isBinaryRecord } from './binary-record.ts'
import { decodeLogRecord, encodeLogRecord } from './codec.ts'

/** JSON can be many times as long as the binary form. With this much more, a message still fits into a network frame. */
const GROWTH_BYTES_MAX = 1 << 20

type HasData = { readonly data: Uint8Array }

/** The same log entry for a release that reads no binary records. It is applied with the same effect. @throws CodecError */
export function asJsonEntry<E extends HasData>(entry: E): E {
  return isBinaryRecord(entry.data) ? { ...entry, data: encodeLogRecord(decodeLogRecord(entry.data)) } : entry
}

/** `asJsonEntry` for one message. Of very many entries it answers only the first ones, at least one. @throws CodecError */
export function asJsonEntries<E extends HasData>(entries: readonly E[]): E[] {
  const converted: E[] = []
  let growth = 0
  for (const entry of entries) {
    if (growth > GROWTH_BYTES_MAX) break
    const json = asJsonEntry(entry)
    growth += json.data.length - entry.data.length
    converted.push(json)
  }
  return converted
}
