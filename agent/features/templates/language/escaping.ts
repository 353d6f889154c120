import { hash } from 'node:crypto'
import { shellQuote } from '../../../../runtime/shell-quote.ts'
import { Unprintable } from './errors.ts'

/** No space, quote, brace, semicolon, `$`, `#`, backslash or control character: nothing that ends a word in a usual format. */
const PLAIN = /^[\p{L}\p{M}\p{N}_.:/@%+=,[\]-]*$/u
const IDENTIFIER_CHARS_MAX = 64

/** Whether a text may be printed without a filter. */
export function isPlain(text: string): boolean {
  return PLAIN.test(text)
}

/**
 * A name of at most 64 characters out of `a-z`, `0-9`, `-` and `_`. Different texts get different names, also for a program that
 * ignores case, as nginx does for upstreams.
 */
export function identifier(text: string): string {
  const name = text.replace(/[^a-z0-9-]/g, (character) => {
    const unit = character.charCodeAt(0)
    return unit < 0x100 ? `_${hex(unit, 2)}` : `_u${hex(unit, 4)}`
  })
  if (name.length <= IDENTIFIER_CHARS_MAX) return name || '_'
  // No short name has two underscores in a row.
  return `${name.slice(0, 30)}__${hash('sha256', name).slice(0, 32)}`
}

/** How a format takes any text as one argument. */
export interface QuotingFormat {
  /** The characters that no quotes of the format keep from having a meaning. */
  readonly unquotable: RegExp
  readonly said: string
  quote(text: string): string
}

const haproxy = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`

/** By the name of the filter. */
export const FORMATS: Readonly<Record<string, QuotingFormat>> = {
  nginx: {
    unquotable: /[\p{Cc}$]/u,
    said: 'a dollar sign or a control character',
    quote: (text) => `"${text.replace(/["\\]/g, '\\$&')}"`,
  },
  haproxy: { unquotable: /\p{Cc}/u, said: 'a control character', quote: haproxy },
  haproxy_format: {
    unquotable: /\p{Cc}/u,
    said: 'a control character',
    quote: (text) => haproxy(text.replaceAll('%', '%%')),
  },
  caddy: {
    unquotable: /[\p{Cc}{}\\]/u,
    said: 'a brace, a backslash or a control character',
    quote: (text) => `"${text.replaceAll('"', '\\"')}"`,
  },
}

/**
 * The text as one argument. What cannot be quoted is percent-encoded, so that one odd tag does not hold up the file for all.
 * @param isExact it is a password or the like, which must not be altered
 * @throws Unprintable if it would have to be
 */
export function argument({ unquotable, said, quote }: QuotingFormat, text: string, isExact: boolean): string {
  if (isExact && unquotable.test(text))
    throw new Unprintable(
      `this format has no way to quote ${said}, such as a line break at the end (\`| strip\`), and the value has one`,
    )
  if (isExact) return quote(text)
  const encoded = text.toWellFormed().replace(/%(?=([0-9A-F]{2}))|[^\w ]/gu, (found, digits?: string) => {
    // A text that looks like the encoding of another must not become the same.
    const meant = digits === undefined ? null : String.fromCharCode(Number.parseInt(digits, 16))
    const isAmbiguous = meant !== null && (meant === '%' || unquotable.test(meant))
    return isAmbiguous || unquotable.test(found) ? `%${hex(found.charCodeAt(0), 2).toUpperCase()}` : found
  })
  return quote(encoded)
}

/** One word of a POSIX shell. */
export function shell(text: string): string {
  if (text.includes('\0')) throw new Unprintable('a shell takes no NUL character, and the value has one')
  return shellQuote(text)
}

function hex(unit: number, digits: number): string {
  return unit.toString(16).padStart(digits, '0')
}
