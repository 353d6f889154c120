import { ServiceFileError } from '../../providers/service-files/errors.ts'
import { missingSpace } from '../../runtime/documents/slips.ts'
import { isObject } from '../../runtime/json.ts'
import { suggest } from '../../runtime/suggest.ts'
import { NANOSECONDS_FROM, readDuration } from '../config/duration-text.ts'
import { foldName, SECONDS_BELOW } from '../http/base/fields.ts'

/** Named values, as a file has them. */
export type Mapping = Readonly<Record<string, unknown>>

/**
 * Turns a value as a person wrote it into the type that the API takes.
 * @param name of the value, for messages
 * @throws ServiceFileError `FIL_INVALID`
 */
export type ReadValue<T = unknown> = (value: unknown, name: string) => T

/** Takes any value as it is. */
export const anything: ReadValue = (value) => value

/** Text. A number or a boolean counts as its text. */
export const text: ReadValue<string> = (value, name) => {
  if (value === null) throw invalid(`${name} has no value`)
  if (Array.isArray(value)) throw invalid(`${name} must be text, not a list`)
  if (typeof value === 'object')
    throw invalid(`${name} must be text, not a mapping; text with ": " in it needs quotes`)
  return String(value)
}

/** Text by which others find something. Nobody would see a space around it, or ask with one. */
export const identifier: ReadValue<string> = (value, name) => {
  const written = text(value, name)
  if (written !== written.trim()) throw invalid(`${name} begins or ends with a space; remove it`)
  return written
}

/** A whole number, in quotes or not. 8.000 is refused, because it is eight for some people and eight thousand for others. */
export const integer: ReadValue<number> = (value, name) => {
  const digits = typeof value === 'object' ? '' : String(value).trim()
  if (digits !== '' && Number.isSafeInteger(Number(digits)) && !/\.\d{3}$/.test(digits)) return Number(digits)
  throw invalid(`${name} must be a whole number, in digits only`)
}

/** True or false, also in the words of YAML 1.1. */
export const boolean: ReadValue<boolean> = (value, name) => {
  const word = typeof value === 'object' ? '' : String(value).toLowerCase()
  if (['true', 'yes', 'on'].includes(word)) return true
  if (['false', 'no', 'off'].includes(word)) return false
  throw invalid(`${name} must be true or false`)
}

/** A duration, as text with its unit. A number needs a unit where it might be seconds as well as milliseconds. */
export const duration: ReadValue<string> = (value, name) => {
  const written = text(value, name)
  // Go programs write 0 for a time that is not set.
  if (written === '' || value === 0) return ''
  if (/^\d+(?:\.\d\d?)?$/.test(written) && Number(written) < SECONDS_BELOW) return `${written}s`
  // Go programs write durations so. As seconds these would be years.
  if (Number.isSafeInteger(Number(written)) && Number(written) >= NANOSECONDS_FROM)
    return `${Number(written)}ns`
  try {
    readDuration(written, () => true, '10s')
    return written
  } catch (error) {
    const { message } = error as Error
    throw invalid(`${name}: ${JSON.stringify(written.slice(0, 80))} ${message}`)
  }
}

/**
 * A list. One item needs no brackets.
 * @param several matches a text that may be meant as several items
 */
export function listOf<T>(item: ReadValue<T>, several?: RegExp): ReadValue<readonly T[]> {
  return (value, name) => {
    if (Array.isArray(value)) return value.map((each) => item(each, `each of ${name}`))
    if (typeof value === 'string' && several?.test(value)) {
      throw invalid(`${name} may be one item or several; write a list, such as [ "a", "b" ]`)
    }
    return value === '' ? [] : [item(value, name)]
  }
}

/** A mapping with any names. */
export function mappingOf(item: ReadValue): ReadValue<Mapping> {
  return (value, name) =>
    Object.fromEntries(
      entriesOf(value, name).flatMap(([key, each]) => {
        if (each !== null) return [[key, item(each, `${name}.${key}`)]]
        const slip = missingSpace(key)
        if (slip !== null) throw invalid(`${name}: ${slip}`)
        return []
      }),
    )
}

/**
 * A mapping with these fields and no others. Case and underscores do not matter; the result spells them as `fields` does.
 * @param owner completes `unknown field "x"`
 */
export function fieldsOf(fields: Readonly<Record<string, ReadValue>>, owner: string): ReadValue<Mapping> {
  const known = new Map(Object.entries(fields).map((entry) => [foldName(entry[0]), entry]))
  return (value, name) => {
    const result: Record<string, unknown> = {}
    for (const [written, each] of entriesOf(value ?? {}, name)) {
      const found = known.get(foldName(written))
      if (found === undefined) throw unknownField(written, Object.keys(fields), owner)
      const [field, read] = found
      if (each === null) continue
      if (field in result) throw invalid(`the field "${field}"${owner} is given twice`)
      result[field] = read(each, written)
    }
    return result
  }
}

/** The entries of a mapping. @throws ServiceFileError `FIL_INVALID` for any other value */
export function entriesOf(value: unknown, name: string): readonly (readonly [string, unknown])[] {
  if (isObject(value)) return Object.entries(value)
  const slip = typeof value === 'string' ? missingSpace(value) : null
  throw invalid(`${name} must be a mapping${slip === null ? '' : `: ${slip}`}`)
}

function unknownField(name: string, known: readonly string[], owner: string): ServiceFileError {
  const better = suggest(name, known)
  const hint = better === null ? '' : `; did you mean "${better}"?`
  return invalid(missingSpace(name) ?? `unknown field ${JSON.stringify(name.slice(0, 200))}${owner}${hint}`)
}

/** The error for a value that cannot be taken. */
export function invalid(message: string): ServiceFileError {
  return new ServiceFileError('FIL_INVALID', message)
}
