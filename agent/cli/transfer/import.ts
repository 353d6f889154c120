import { type ApiClient, encodeKey } from '../api-client.ts'
import { CliError } from '../errors.ts'
import type { TransferEntry } from './entries.ts'

/**
 * Number of concurrent writes. Each waits for the disks of a majority, which would be idle most of the time with a single
 * one.
 */
const WRITES_MAX = 8
/** The most operations of a transaction, and approximate bytes that stay below the usual limit for its body. */
const BATCH_ENTRIES = 128
const BATCH_BYTES = 256 * 1024
/** A longer key is written by its path, so that the agent refuses one that no path could read. */
const BATCHED_KEY_CHARS_MAX = 4096

/**
 * Writes every entry, many in one transaction. After each write it calls `onWritten` with the number of written entries.
 * @throws CliError `CLI_FAILED` with that number if a write fails, once the other pending writes have ended
 */
export async function importEntries(
  api: ApiClient,
  entries: readonly TransferEntry[],
  onWritten: (written: number) => void,
): Promise<void> {
  const queue = batchesOf(entries).values()
  let written = 0
  const failures: CliError[] = []
  const count = (more: number): void => {
    written += more
    onWritten(written)
  }
  const write = async (batch: readonly TransferEntry[]): Promise<void> => {
    if (batch.length > 1 && (await writeTogether(api, batch))) return count(batch.length)
    // Single writes fit a lower limit of the agent, and their refusal names the key.
    for (const entry of batch) {
      if (failures.length > 0) return
      await writeEntry(api, entry)
      count(1)
    }
  }
  const work = async (): Promise<void> => {
    try {
      for (const batch of queue) if (failures.length === 0) await write(batch)
    } catch (error) {
      if (!(error instanceof CliError)) throw error
      failures.push(error)
    }
  }
  await Promise.all(Array.from({ length: WRITES_MAX }, work))
  const [first] = failures
  if (first === undefined) return
  throw new CliError(
    'CLI_FAILED',
    `${first.message}; ${written} of ${entries.length} keys are written. The same command again writes them all`,
    { cause: first },
  )
}

function batchesOf(entries: readonly TransferEntry[]): TransferEntry[][] {
  const batches: TransferEntry[][] = []
  let bytes = 0
  for (const entry of entries) {
    const { key, value } = entry
    const size = key.length > BATCHED_KEY_CHARS_MAX ? BATCH_BYTES : key.length + value.length
    const last = batches.at(-1)
    bytes += size
    if (last !== undefined && last.length < BATCH_ENTRIES && bytes <= BATCH_BYTES) last.push(entry)
    else {
      batches.push([entry])
      bytes = size
    }
  }
  return batches
}

/** Writes entries in one transaction. False if the agent has refused it. @throws CliError if no answer came */
async function writeTogether(api: ApiClient, batch: readonly TransferEntry[]): Promise<boolean> {
  const operations = batch.map(({ key, flags, value }) => ({
    KV: { Verb: 'set', Key: key, Flags: JSON.rawJSON(`${BigInt(flags)}`), Value: value },
  }))
  const { status, body } = await api.send('/v1/txn', { method: 'PUT', json: operations })
  return status === 200 && Array.isArray((api.parse(body) as { Results?: unknown } | null)?.Results)
}

async function writeEntry(api: ApiClient, { key, flags, value }: TransferEntry): Promise<void> {
  const path = `/v1/kv/${encodeKey(key)}${flags === '0' ? '' : `?flags=${flags}`}`
  try {
    const answer = await api.expect(path, { method: 'PUT', body: Buffer.from(value, 'base64') })
    if (api.parse(answer) !== true) throw new CliError('CLI_FAILED', 'the agent refused')
  } catch (error) {
    if (!(error instanceof CliError)) throw error
    throw new CliError('CLI_FAILED', `${key}: ${error.message}`, { cause: error })
  }
}
