import { type Api, ApiError, url } from './api.ts'
import { counted } from './words.ts'

const BATCH_KEYS_MAX = 128
/** A character takes up to three bytes, and a transaction may have 512 KiB. */
const BATCH_CHARS_MAX = 160_000

/** A key as /v1/kv has it, but with its flags as digits: they have 64 bits. */
export interface KvEntryJson {
  readonly Key: string
  readonly Value: string | null
  readonly Flags: string
  readonly ModifyIndex: number
  readonly Session?: string
  readonly TTL?: string
}

/** A key in a file of `kv export`. */
interface FileEntry {
  readonly key: string
  readonly flags: string
  readonly value: string
}

/** The key, or with `recurse` all that begin so. */
export async function readKeys(
  api: Api,
  key: string,
  how: 'stale' | 'consistent' | 'stale&recurse',
): Promise<readonly KvEntryJson[]> {
  try {
    return parseWithFlags(await (await api.send(url`v1/kv/${key}?` + how)).text()) as KvEntryJson[]
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return []
    throw error
  }
}

function parseWithFlags(json: string): unknown {
  return JSON.parse(json.replace(/([{,]\s*"flags"\s*:\s*)(\d+)(?=\s*[,}])/gi, '$1"$2"'))
}

/** @throws Error if it is not base64 */
export function bytesOf(base64: string | null): Uint8Array<ArrayBuffer> {
  try {
    return Uint8Array.from(atob(base64 ?? ''), (character) => character.charCodeAt(0))
  } catch {
    throw new Error('The value is not base64.')
  }
}

/** The value as text; null if a text field would not give back the same bytes. */
export function textOf(base64: string | null): string | null {
  const text = new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytesOf(base64))
  return /[^\P{Cc}\n\t]|\ufffd/u.test(text) ? null : text
}

/** Writes the key if it is still as `before`, whose flags and TTL it keeps. Answers whether it was written. */
export async function writeKey(
  api: Api,
  key: string,
  body: Uint8Array<ArrayBuffer>,
  before: KvEntryJson | undefined,
): Promise<boolean> {
  const ttl = before?.TTL === undefined ? '' : url`&ttl=${before.TTL}`
  const path = url`v1/kv/${key}?cas=${before?.ModifyIndex ?? 0}&flags=${before?.Flags ?? 0}` + ttl
  return (await (await api.send(path, { method: 'PUT', body })).json()) === true
}

/** The text of `kv export`. It leaves out keys that expire, and those whose name JSON cannot hold. */
export function exportOf(entries: readonly KvEntryJson[]): { readonly text: string; readonly count: number } {
  const lines = entries
    .filter(({ TTL, Key }) => TTL === undefined && !Key.includes('\ufffd'))
    .map(
      ({ Key, Flags, Value }) => `{"key":${JSON.stringify(Key)},"flags":${Flags},"value":"${Value ?? ''}"}`,
    )
  return { text: `[\n${lines.join(',\n')}\n]\n`, count: lines.length }
}

/** Checks a whole file of `kv export`. @throws Error that names the first wrong entry */
export function parseImport(text: string): readonly FileEntry[] {
  let entries: unknown = null
  try {
    entries = parseWithFlags(text)
  } catch {
    // The sentence below says what is expected.
  }
  if (!Array.isArray(entries))
    throw new Error('The file must be a JSON list, as Export writes it. Nothing was written.')
  return entries.map((entry, i) => {
    const { key, flags = '0', value } = Object(entry)
    const wrong = (what: string): Error => new Error(`Entry ${i + 1}: ${what}. Nothing was written.`)
    if (typeof key !== 'string' || key === '' || !key.isWellFormed()) throw wrong('"key" must be a name')
    if (!/^\d{1,20}$/.test(flags) || BigInt(flags) >= 2n ** 64n)
      throw wrong('"flags" must be a whole number of 64 bits')
    const isBase64 =
      typeof value === 'string' && value.length % 4 === 0 && /^[A-Za-z\d+/]*={0,2}$/.test(value)
    if (value !== null && !isBase64) throw wrong('"value" must be base64')
    return { key, flags: String(BigInt(flags)), value: value ?? '' }
  })
}

/** Writes the entries in their order, many in one transaction. @throws Error that says how many were written */
export async function importKeys(api: Api, entries: readonly FileEntry[]): Promise<void> {
  let written = 0
  const send = async (path: string, body: BodyInit, count: number): Promise<void> => {
    await api.send(path, { method: 'PUT', body }).catch(({ message }: Error) => {
      throw new Error(`Stopped after ${written} of ${counted(entries.length, 'key')}: ${message}`)
    })
    written += count
  }
  const batch: string[] = []
  let chars = 0
  const flush = async (): Promise<void> => {
    if (batch.length > 0) await send('v1/txn', `[${batch}]`, batch.length)
    batch.length = 0
    chars = 0
  }
  for (const { key, flags, value } of entries) {
    const operation = `{"KV":{"Verb":"set","Key":${JSON.stringify(key)},"Flags":${flags},"Value":"${value}"}}`
    if (batch.length === BATCH_KEYS_MAX || chars + operation.length > BATCH_CHARS_MAX) await flush()
    if (operation.length > BATCH_CHARS_MAX) await send(url`v1/kv/${key}?flags=${flags}`, bytesOf(value), 1)
    else {
      batch.push(operation)
      chars += operation.length
    }
  }
  await flush()
}
