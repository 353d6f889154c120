import { clusterKeyOf, textToKey } from '../../../consensus/client.ts'
import { call } from '../access/calls.ts'
import type { ApiClient } from '../api-client.ts'
import { encodeKey } from '../api-client.ts'
import { type AnswerFields, record, records } from '../client-command.ts'
import { CliError } from '../errors.ts'
import { numberText, parseExact } from '../exact-json.ts'
import { anonymousRemedy } from '../remedies.ts'
import type { TransferEntry } from './entries.ts'

/** Long enough for a large store over a slow connection. */
const EXPORT_TIMEOUT_MS = 300_000
/** V8 has no longer strings. */
export const EXPORT_BYTES_MAX = 500 * 1024 * 1024

/** The API shows this character for each byte of a key that is not UTF-8. */
const REPLACEMENT = '\uFFFD'

/** The result of an export. */
interface Exported {
  readonly entries: readonly TransferEntry[]
  /** Number of keys of the cluster itself. They are left out. */
  readonly ofCluster: number
  /** Keys that are not UTF-8, as the API shows them. JSON cannot express them, so they are left out. */
  readonly unnameable: readonly string[]
  /**
   * Number of keys with a TTL. They are left out, as in a snapshot, because the format has no TTL and they would stay for
   * ever.
   */
  readonly withTtl: number
}

/** Reads every key with this prefix, in order. @throws CliError */
export async function exportEntries(api: ApiClient, prefix: string): Promise<Exported> {
  const rows = await readTree(api, prefix)
  const entries: TransferEntry[] = []
  const unnameable: string[] = []
  let ofCluster = 0
  let withTtl = 0
  for (const row of rows) {
    const entry = entryOf(api, row)
    if (clusterKeyOf(textToKey(entry.key)) !== undefined) {
      ofCluster++
    } else if (row.TTL !== undefined) {
      withTtl++
    } else if (entry.key.includes(REPLACEMENT) && !(await isKeyOf(api, entry.key, row))) {
      unnameable.push(entry.key)
    } else {
      entries.push(entry)
    }
  }
  return { entries, ofCluster, unnameable, withTtl }
}

async function readTree(api: ApiClient, prefix: string): Promise<readonly AnswerFields[]> {
  const response = await api.send(`/v1/kv/${encodeKey(prefix)}?recurse`, {
    timeoutMs: EXPORT_TIMEOUT_MS,
    bodyBytesMax: EXPORT_BYTES_MAX,
  })
  if (response.deniesByDefault && api.secret === null) await requireWholeTree(api, prefix)
  if (response.status === 404 && response.body.length === 0) return []
  if (response.status !== 200) throw api.refusal(response)
  return parseRows(api, response.body)
}

/** A caller without a token is not told what was left out, and would take an empty export for a backup. */
async function requireWholeTree(api: ApiClient, prefix: string): Promise<void> {
  const { read } = await call(api, `/api/v1/access/check?prefix&name=${encodeURIComponent(prefix)}`)
  if (record(read).allowed !== true)
    throw new CliError('CLI_DENIED', 'you may not read all of these keys', {
      remedy: anonymousRemedy(api.approach),
    })
}

/** True if the key of this row really is the text that the API shows, and not other bytes shown like it. */
async function isKeyOf(api: ApiClient, key: string, row: AnswerFields): Promise<boolean> {
  const response = await api.send(`/v1/kv/${encodeKey(key)}`)
  if (response.status === 404) return false
  if (response.status !== 200) throw api.refusal(response)
  const [found] = parseRows(api, response.body)
  // Keys written by one transaction have the same indexes. If the contents are equal too, it does not matter which key it is.
  const same = ['CreateIndex', 'ModifyIndex', 'Flags', 'Value'] as const
  return (
    found !== undefined && same.every((name) => JSON.stringify(found[name]) === JSON.stringify(row[name]))
  )
}

function parseRows(api: ApiClient, body: Buffer): readonly AnswerFields[] {
  let parsed: unknown
  try {
    parsed = parseExact(body.toString('utf8'))
  } catch {
    api.parse(body)
  }
  return records(parsed)
}

function entryOf(api: ApiClient, { Key: key, Flags, Value: value }: AnswerFields): TransferEntry {
  const flags = numberText(Flags)
  if (typeof key !== 'string' || flags === null || (typeof value !== 'string' && value !== null)) {
    throw new CliError('CLI_FAILED', `the agent at ${api.address} answered entries of an unknown form`)
  }
  return { key, flags, value: value ?? '' }
}
