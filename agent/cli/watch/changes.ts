import { createHash } from 'node:crypto'
import { isObject } from '../../../runtime/json.ts'
import type { AnswerFields } from '../client-command.ts'
import { parseExact } from '../exact-json.ts'
import { EventStreamError, type StreamEvent } from './event-stream.ts'

/** A key that has changed or was deleted. */
export interface WatchedChange {
  readonly event: 'put' | 'delete'
  readonly key: string
  /** The entry as in /v1/kv, or `{Key, Index}` for a deletion. */
  readonly fields: AnswerFields
}

/** The meaning of one event of the stream. */
interface Step {
  readonly changes: readonly WatchedChange[]
  /** The listing at the start is complete. */
  readonly ready: boolean
  /** Why the stream starts again; null if it does not. */
  readonly reset: string | null
}

const NOTHING: Step = { changes: [], ready: false, reset: null }

/**
 * Finds the changes in the stream of `GET /api/v1/kv/watch`. The stream lists every key when it starts: the first time, after
 * a reset, and after an incomplete listing. A later listing counts only where it differs from what was known, and keys
 * missing from it count as deleted.
 */
export class KeyChanges {
  readonly #only: string | null
  /** Hash of the content by key. */
  readonly #known = new Map<string, string>()
  /** Keys seen in the current listing; null outside a listing. */
  #listed: Set<string> | null = null

  /** @param only the one key to follow; null = every key of the stream */
  constructor(only: string | null) {
    this.#only = only
  }

  /** Must be called when a stream begins. @param resumed it continues the last one, and lists nothing */
  begin(resumed: boolean): void {
    this.#listed = resumed ? null : new Set()
  }

  /** Takes one event. Ignores unknown types. @throws EventStreamError if the event does not fit this stream */
  take({ type, data }: StreamEvent): Step {
    switch (type) {
      case 'put':
        return { ...NOTHING, changes: this.#put(fieldsOf(data)) }
      case 'delete':
        return { ...NOTHING, changes: this.#delete(fieldsOf(data)) }
      case 'ready':
        return { ...NOTHING, changes: this.#endListing(fieldsOf(data).Index), ready: true }
      case 'reset':
        this.begin(false)
        return { ...NOTHING, reset: String(fieldsOf(data).Reason ?? 'no reason given') }
      default:
        return NOTHING
    }
  }

  #put(fields: AnswerFields): readonly WatchedChange[] {
    const key = keyOf(fields)
    if (!this.#wants(key)) return []
    const hash = contentHash(fields)
    const listing = this.#listed !== null
    this.#listed?.add(key)
    const same = this.#known.get(key) === hash
    this.#known.set(key, hash)
    return listing && same ? [] : [{ event: 'put', key, fields }]
  }

  #delete(fields: AnswerFields): readonly WatchedChange[] {
    const key = keyOf(fields)
    if (!this.#wants(key) || !this.#known.delete(key)) return []
    return [{ event: 'delete', key, fields }]
  }

  #endListing(index: unknown): readonly WatchedChange[] {
    const listed = this.#listed
    if (listed === null) return []
    this.#listed = null
    const gone = [...this.#known.keys()].filter((key) => !listed.has(key))
    for (const key of gone) this.#known.delete(key)
    return gone.map((key) => ({ event: 'delete', key, fields: { Key: key, Index: index } }))
  }

  #wants(key: string): boolean {
    return this.#only === null || key === this.#only
  }
}

/** Hash of everything that a reader of a key may act on: value, flags and holder. A new index alone is no change. */
export function contentHash({ Value, Flags, Session }: AnswerFields): string {
  return createHash('sha256')
    .update(JSON.stringify([Value, Flags, Session ?? null]))
    .digest('base64')
}

/** The change as one line of JSON. */
export function changeLine({ event, fields }: WatchedChange): string {
  return JSON.stringify({ Event: event, ...fields })
}

function keyOf({ Key: key }: AnswerFields): string {
  if (typeof key !== 'string') throw new EventStreamError('an event of the stream names no key')
  return key
}

function fieldsOf(data: string): AnswerFields {
  let parsed: unknown
  try {
    parsed = parseExact(data)
  } catch {
    parsed = null
  }
  if (!isObject(parsed)) throw new EventStreamError('an event of the stream is no JSON object')
  return parsed
}
