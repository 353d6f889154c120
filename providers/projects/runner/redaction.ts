import { shorten } from '../../../runtime/text.ts'
import type { Bundle } from '../version.ts'

/** Shorter values, such as `1` or `on`, would blank out half of each message. */
const VALUE_CHARS_MIN = 4
const TEXT_CHARS_MAX = 400
const HIDDEN = '***'

/** The values in a bundle that may be secret: its variables, its logins, and what follows `=` in its files. */
export function valuesIn({ variables, logins, files }: Bundle): string[] {
  const assigned = files.flatMap(({ base64 }) => {
    const text = Buffer.from(base64, 'base64').toString()
    const found = text.matchAll(/^[ \t]*(?:export )?[A-Za-z_]\w*[ \t]*=[ \t]*["']?([^\r\n"']*)/gm)
    return found.flatMap(([, value = '']) => [value, value.split(' #')[0] ?? '']).toArray()
  })
  return [...Object.values(variables), ...logins.map(({ password }) => password), ...assigned]
}

/** Makes one short line for a report out of what a program has said, without any of `values`. */
export function redact(text: string, values: Iterable<string>): string {
  const lines = [...values].flatMap((value) => value.split('\n')).map((line) => line.trim())
  const known = lines.filter((line) => line.length >= VALUE_CHARS_MIN).sort((a, b) => b.length - a.length)
  const hidden = known.reduce((rest, value) => rest.replaceAll(value, HIDDEN), text)
  return shorten(hidden.replace(/[\s\p{Cc}]+/gu, ' ').trim(), TEXT_CHARS_MAX)
}

/**
 * The reason in the error output of Compose. It quotes text that it cannot parse, which no list of values can know, so only
 * quotations of `names` stay.
 */
export function reasonIn(output: string, names: readonly string[]): string {
  const isNoise = (line: string): boolean =>
    /level=warn|^WARN|^ *(Container|Network|Volume) \S+ +(Creat|Runn|Error)|^\s*$/.test(line)
  const said = output.split('\n').filter((line) => !isNoise(line))
  const reason = said.join('\n').replace(/"((?:[^"\\]|\\.)*)"/g, (whole, quoted: string) => {
    return quoted.length <= 1 || names.includes(quoted) ? whole : `"${HIDDEN}"`
  })
  return reason || 'it gave no reason'
}
