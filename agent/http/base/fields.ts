import { formatGoDuration, parseGoDuration } from '../../../runtime/duration.ts'
import { isObject } from '../../../runtime/json.ts'
import { RequestDecodeError } from './errors.ts'

const NANOSECONDS_PER_MS = 1e6
/** As a time of a check, a smaller number counts as seconds. Consul has this rule for the LockDelay of a session. */
export const SECONDS_BELOW = 1000

/**
 * The fields of a JSON object, read as Consul reads them: names match in any case and with or without underscores (an exact match
 * wins, otherwise the last one), null counts as absent, and unknown names are ignored. Every reader throws HttpError 400 `Request
 * decode failed: …` for a value of the wrong type. It does the same for text that is not valid Unicode: such a text has no UTF-8
 * form, so no later request could name it.
 */
export class Fields {
  readonly #exact: Readonly<Record<string, unknown>>
  /** Made when the first name has no exact match. */
  #folded: Map<string, unknown> | undefined

  constructor(value: unknown, what: string) {
    if (!isObject(value)) throw new RequestDecodeError(`${what} must be an object`)
    this.#exact = value
  }

  /** True if nothing is set: every value is absent, empty, zero or false. */
  get empty(): boolean {
    return Object.values(this.#exact).every(isZero)
  }

  /** True if one of the names is there with a value that is not empty, zero or false. */
  has(...names: string[]): boolean {
    return names.some((name) => !isZero(this.#get(name)))
  }

  /** True if the name is there with any value but null. Unlike for `has`, it may be empty or zero. */
  isPresent(name: string): boolean {
    return this.#get(name) !== undefined
  }

  /** The value as JSON has it; undefined if absent. */
  value(name: string): unknown {
    return this.#get(name)
  }

  /** The text under the first of the names that is set; "" if none is. */
  string(...names: string[]): string {
    for (const name of names) {
      const value = this.#get(name)
      if (value === undefined || value === '') continue
      if (typeof value !== 'string') throw new RequestDecodeError(`${name} must be a string`)
      return unicode(value, name)
    }
    return ''
  }

  /** As `string`, for the output of programs: what is not valid Unicode becomes U+FFFD. */
  prose(name: string): string {
    const value = this.#get(name) ?? ''
    if (typeof value !== 'string') throw new RequestDecodeError(`${name} must be a string`)
    return value.toWellFormed()
  }

  integer(name: string): number | undefined {
    const value = this.#get(name)
    if (value === undefined) return undefined
    if (!Number.isSafeInteger(value)) throw new RequestDecodeError(`${name} must be a whole number`)
    return value as number
  }

  boolean(name: string): boolean {
    const value = this.#get(name) ?? false
    if (typeof value !== 'boolean') throw new RequestDecodeError(`${name} must be true or false`)
    return value
  }

  strings(name: string): readonly string[] {
    const value = this.#get(name) ?? []
    if (!Array.isArray(value) || !value.every((item) => typeof item === 'string')) {
      throw new RequestDecodeError(`${name} must be a list of strings`)
    }
    for (const item of value) unicode(item, name)
    return value
  }

  /** An object of strings. */
  stringMap(name: string): Readonly<Record<string, string>> {
    const map = this.#entries(name)
    for (const [key, value] of map) {
      if (typeof value !== 'string') throw new RequestDecodeError(`${name}.${key} must be a string`)
      unicode(value, `${name}.${key}`)
    }
    return Object.fromEntries(map) as Record<string, string>
  }

  /** An object of lists of strings. A single string counts as a list of one. */
  stringLists(name: string): Readonly<Record<string, readonly string[]>> {
    return Object.fromEntries(
      this.#entries(name).map(([key, value]) => {
        const list: unknown[] = Array.isArray(value) ? value : [value]
        if (!list.every((item) => typeof item === 'string')) {
          throw new RequestDecodeError(`${name}.${key} must be a list of strings`)
        }
        for (const item of list) unicode(item, `${name}.${key}`)
        return [key, list]
      }),
    )
  }

  /** An object of objects, in order. */
  objectMap(name: string): readonly (readonly [string, Fields])[] {
    return this.#entries(name).map(([key, value]) => [key, new Fields(value, `${name}.${key}`)] as const)
  }

  object(name: string): Fields | undefined {
    const value = this.#get(name)
    return value === undefined ? undefined : new Fields(value, name)
  }

  /** As `object`, but one that is absent counts as empty. */
  section(name: string): Fields {
    return new Fields(this.#get(name) ?? {}, name)
  }

  objects(name: string): readonly Fields[] {
    const value = this.#get(name) ?? []
    if (!Array.isArray(value)) throw new RequestDecodeError(`${name} must be a list`)
    return value.filter((item) => item !== null).map((item) => new Fields(item, name))
  }

  /** A duration in milliseconds: Go text ("15.0s") or a number of nanoseconds; undefined if absent, empty or zero. */
  durationMs(name: string): number | undefined {
    const value = this.#get(name)
    if (value === undefined || value === '') return undefined
    let ms: number
    try {
      ms = typeof value === 'string' ? parseGoDuration(value) : numberOf(value) / NANOSECONDS_PER_MS
    } catch {
      // Go's clients look for the words "invalid duration".
      throw new RequestDecodeError(`${name} must be a duration such as "10s" (invalid duration)`)
    }
    return ms === 0 ? undefined : ms
  }

  /** As `durationMs`, but a small number counts as seconds: no check can pass within five nanoseconds. */
  checkTimeMs(name: string): number | undefined {
    const value = this.#get(name)
    return typeof value === 'number' && value > 0 && value < SECONDS_BELOW
      ? value * 1000
      : this.durationMs(name)
  }

  /** A duration as text: unchanged if it was given as text, formatted if it was a number of nanoseconds; "" if absent. */
  durationText(name: string): string {
    const value = this.#get(name)
    const ms = this.durationMs(name) ?? 0
    if (typeof value !== 'number') return this.string(name)
    if (Math.abs(value) > Number.MAX_SAFE_INTEGER)
      throw new RequestDecodeError(`${name} is too long a duration`)
    return formatGoDuration(ms)
  }

  #get(name: string): unknown {
    const exact = this.#exact
    if (Object.hasOwn(exact, name) && exact[name] !== null) return exact[name]
    if (this.#folded === undefined) {
      this.#folded = new Map()
      for (const key of Object.keys(exact))
        if (exact[key] !== null) this.#folded.set(foldName(key), exact[key])
    }
    return this.#folded.get(foldName(name))
  }

  #entries(name: string): readonly (readonly [string, unknown])[] {
    const value = this.#get(name) ?? {}
    if (!isObject(value)) throw new RequestDecodeError(`${name} must be an object`)
    const entries = Object.entries(value).filter(([, field]) => field !== null)
    for (const [key] of entries) unicode(key, name)
    return entries
  }
}

function unicode(text: string, name: string): string {
  if (text.isWellFormed()) return text
  throw new RequestDecodeError(`${name} is not valid Unicode: it holds half of a surrogate pair`)
}

/** The name of a field in lower case and without underscores, which do not matter. */
export function foldName(name: string): string {
  const lower = name.toLowerCase()
  return lower.includes('_') ? lower.replaceAll('_', '') : lower
}

function numberOf(value: unknown): number {
  if (typeof value !== 'number' || !Number.isFinite(value)) throw new TypeError('not a number')
  return value
}

function isZero(value: unknown): boolean {
  if (value === undefined || value === null || value === '' || value === 0 || value === false) return true
  return typeof value === 'object' && Object.keys(value).length === 0
}
