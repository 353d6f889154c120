import { parseGoDuration } from '../../../runtime/duration.ts'
import type { HttpPart, ScalarSchema } from './schema-node.ts'

/** Go keeps durations in an int64 of nanoseconds. */
const SECONDS_MAX = 2 ** 63 / 1e9

/** Reads a decimal integer that a double holds exactly; undefined if the text is none. */
export function parseInteger(text: string): number | undefined {
  if (!/^[+-]?[0-9]+$/.test(text)) return undefined
  const value = Number(text)
  return Number.isSafeInteger(value) ? value : undefined
}

/** Reads a Go duration, or a whole number of seconds, as milliseconds; undefined if the text is neither. */
export function parseDuration(text: string): number | undefined {
  const seconds = parseInteger(text)
  if (seconds !== undefined) return Math.abs(seconds) < SECONDS_MAX ? seconds * 1000 : undefined
  try {
    return parseGoDuration(text)
  } catch {
    return undefined
  }
}

/** The form of each kind of value, for messages. */
export const ALLOWED: Readonly<Record<ScalarSchema['kind'], string>> = {
  string: 'text',
  bool: 'true or false',
  int: 'a whole number',
  duration: 'a duration such as 10s or 1m30s, or a number of seconds',
}

/** The form of each part of HTTP, for messages. */
export const ALLOWED_IN_HTTP: Readonly<Record<HttpPart, string>> = {
  token: "a name in HTTP: letters, digits and !#$%&'*+-.^_`|~",
  request: 'the value of a header: one line without control characters',
  response: 'the value of a header: text without control characters',
}

/**
 * Reads a part of HTTP (RFC 9110 §5.1 and §5.5); undefined if the text is none. Spaces and line breaks around a value are no part
 * of it. Within a response, a line break counts as the space that Traefik's server would send, over HTTP/1 only.
 */
export function parseHttp(text: string, part: HttpPart): string | undefined {
  if (part === 'token') return /^[A-Za-z0-9!#$%&'*+.^_`|~-]*$/.test(text) ? text : undefined
  const value = part === 'response' ? text.trim().replace(/\s*[\r\n]\s*/g, ' ') : text.trim()
  return /[^\P{Cc}\t]/u.test(value) ? undefined : value
}
