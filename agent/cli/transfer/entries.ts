import { isObject } from '../../../runtime/json.ts'
import { isUint64 } from '../argument-values.ts'
import { CliError } from '../errors.ts'
import { numberText } from '../exact-json.ts'
import { parseJsonInput } from '../input.ts'

const FIELDS = ['key', 'flags', 'value']
/** Fields that `consul kv export` may add. They mean nothing without namespaces and partitions. */
const IGNORED_FIELDS = ['namespace', 'partition']
const PROBLEMS_MAX = 20

/** One entry of a file of keys. */
export interface TransferEntry {
  readonly key: string
  /** Digits of an unsigned 64-bit number. */
  readonly flags: string
  /** Standard base64; "" is an empty value. */
  readonly value: string
}

/** The entry as a line of the file, in the format of `consul kv export`. */
export function renderEntry({ key, flags, value }: TransferEntry): string {
  return JSON.stringify({ key, flags: JSON.rawJSON(flags), value })
}

/**
 * Reads a file of keys: a JSON array of `{"key","flags","value"}`, the value in base64, flags 0 if absent.
 * @throws CliError `CLI_FAILED` that names every bad entry by its number, from 1, and the reason
 */
export function parseEntries(text: string, source: string): readonly TransferEntry[] {
  const parsed = parseJsonInput(text, source)
  if (!Array.isArray(parsed)) throw new CliError('CLI_FAILED', `${source} is not a JSON array of entries`)
  const entries: TransferEntry[] = []
  const problems: string[] = []
  const numbers = new Map<string, number>()
  for (const [i, item] of parsed.entries()) {
    const entry = readEntry(item)
    const first = typeof entry === 'string' ? undefined : numbers.get(entry.key)
    if (typeof entry === 'string') problems.push(`entry ${i + 1}: ${entry}`)
    else if (first !== undefined) problems.push(`entry ${i + 1}: the same key as entry ${first}`)
    else {
      numbers.set(entry.key, i + 1)
      entries.push(entry)
    }
  }
  if (problems.length > 0) throw refusal(source, problems)
  return entries
}

/** Reads an entry. Answers a text on what is wrong if it is not valid. */
function readEntry(fields: unknown): TransferEntry | string {
  if (!isObject(fields)) return 'not an object'
  const unknown = Object.keys(fields).find((name) => !FIELDS.includes(name) && !IGNORED_FIELDS.includes(name))
  if (unknown !== undefined) {
    return `unknown field ${JSON.stringify(unknown)}; allowed: ${FIELDS.join(', ')}`
  }
  const { key, value, flags: given = 0 } = fields
  if (typeof key !== 'string' || key === '') return 'key must be text that is not empty'
  if (!key.isWellFormed()) return 'key has half of a surrogate pair, which has no UTF-8'
  // Programs that know only floats write 42 as 42.0.
  const flags =
    (typeof given === 'string' ? given : numberText(given))?.replace(/^(\d{1,15})\.0$/, '$1') ?? null
  if (flags === null || !isUint64(flags)) return `flags must be a whole number 0-${2n ** 64n - 1n}`
  if (value === null) return { key, flags, value: '' }
  if (typeof value !== 'string') return 'value must be base64 text'
  if (!isBase64(value)) return 'value is not base64'
  return { key, flags, value }
}

/** True for the standard alphabet with padding (RFC 4648 §4). Node's decoder ignores all other characters. */
function isBase64(text: string): boolean {
  if (text.length % 4 !== 0) return false
  const padding = text.endsWith('==') ? 2 : text.endsWith('=') ? 1 : 0
  return !/[^A-Za-z0-9+/]/.test(text.slice(0, text.length - padding))
}

function refusal(source: string, problems: readonly string[]): CliError {
  const more = problems.length - PROBLEMS_MAX
  const shown = problems.slice(0, PROBLEMS_MAX).join('; ')
  return new CliError(
    'CLI_FAILED',
    `${source}: ${shown}${more > 0 ? `; and ${more} more` : ''}. Nothing was written`,
  )
}
