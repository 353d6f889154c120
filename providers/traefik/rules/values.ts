import { isIP } from 'node:net'
import { onFirstUse } from '../../../runtime/on-first-use.ts'

const re2jsModule = onFirstUse<typeof import('re2js')>(import.meta, 're2js')

const REPEATS_MAX = 1000
/** A placeholder of Traefik 2, such as {id} or {id:[0-9]{2}}, but not \p{Greek} or \x{ff}. */
const PLACEHOLDER = /(?<!\\[pPx]?)\{[A-Za-z_][\w-]*(?::((?:[^{}]|\{[^{}]*\})+))?\}/

/** Why Go cannot compile the regular expression; null if it can. The words do not quote it, as it may hold a secret. */
export function regexpFault(expression: string): string | null {
  // The compiler would write out each repetition, which costs a thousand times the length and tells nothing new.
  const short = expression.replace(/(?<!\\x)\{(\d+)(?:,(\d*))?\}/g, (all, min: string, max?: string) =>
    Number(min) <= Number(max || min) && Number(max || min) <= REPEATS_MAX ? '{1}' : all,
  )
  // The same goes for the flag i, with which it visits each character of a range.
  const cheap = short.replace(/\(\?[imsU-]+[:)]/g, (flags) => flags.replaceAll('i', 's'))
  try {
    re2jsModule().RE2JS.compile(cheap)
    return null
  } catch (error) {
    const reason = (error as Error).message.replace('error parsing regexp: ', '').split(':', 1)[0]
    return `needs a regular expression of Go (${reason})`
  }
}

/** Why the text is neither an address nor a network; null if it is one. */
export function networkFault(text: string): string | null {
  const [, address = '', bits = '0'] = /^([^/%]+)(?:\/(\d+))?$/.exec(text) ?? []
  const family = isIP(address)
  if (family !== 0 && Number(bits) <= (family === 4 ? 32 : 128)) return null
  return 'needs an IP address or a network such as 10.0.0.0/8'
}

/** True if the text has a placeholder of Traefik 2. */
export function hasPlaceholder(text: string): boolean {
  return PLACEHOLDER.test(text)
}

/** The regular expression, without anchors, for a text with placeholders. A bare one matches up to `separator`. */
export function templateRegexp(template: string, separator: '.' | '/'): string {
  return template
    .split(PLACEHOLDER)
    .map((part: string | undefined, at) => {
      if (part === undefined) return `[^${separator}]+`
      if (at % 2 === 0) return part.replace(/[\\.+*?()|[\]{}^$]/g, '\\$&')
      return part.includes('|') ? `(?:${part})` : part
    })
    .join('')
}
