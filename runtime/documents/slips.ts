/** Something that people paste or type and mean otherwise. `what` says so in words that are safe to log: it quotes no values. */
export interface Slip {
  /** Of the whole text, from 1. */
  readonly line: number
  readonly what: string
}

/** Characters that look like a space, or like nothing. */
const INVISIBLE: Readonly<Record<string, string>> = {
  '\u00a0': 'no-break space',
  '\u00ad': 'soft hyphen',
  '\u2007': 'figure space',
  '\u200b': 'zero-width space',
  '\u202f': 'narrow no-break space',
  '\u2060': 'word joiner',
  '\u3000': 'wide space',
  '\ufeff': 'byte order mark inside the text',
}
const INVISIBLE_ANY = new RegExp(`[${Object.keys(INVISIBLE).join('')}]`)
const INVISIBLE_END = new RegExp(`^${INVISIBLE_ANY.source}|${INVISIBLE_ANY.source}$`)
const CURLY = /[“”„‟‘’‚‛]/
/** What is wrong with a line that uses curly quotes in place of straight ones. */
export const CURLY_QUOTES_SLIP = 'curly quotes (“ ”) are not quotes here; write "'

/** A word in curly quotes, or the first part of one. Prose that only holds a quotation does not match. */
const CURLY_QUOTED = /^[“”„‟‘’‚‛][^“”„‟‘’‚‛]*[“”„‟‘’‚‛]?$/
const NAME = '["\']?[A-Za-z_][\\w.-]*["\']?'
const NO_SPACE = new RegExp(`^\\s*(?:- +)*(${NAME}):(?!//)[^\\s:]`)
const OTHER_SIGN = new RegExp(`^\\s*(?:- +)*(${NAME})\\s*([=：])`)

/** Lines that belong to no data format, but come along when text is copied or merged. */
export function findForeignLine(text: string): Slip | null {
  for (const [i, line] of text.split('\n').entries()) {
    if (/^(?:<{7}|>{7}) /.test(line)) {
      const what = 'a conflict marker of git; decide which of the two versions holds, and remove the markers'
      return { line: i + 1, what }
    }
    if (/^\s*(?:```|~~~)/.test(line)) return { line: i + 1, what: 'a line ``` of Markdown; remove it' }
  }
  return null
}

/** What is wrong with a line at which YAML or JSON cannot be read; null if it is nothing known. */
export function findLineSlip(line: string): string | null {
  const text = line.replace(/(?:^|\s)#.*$/, '')
  const invisible = INVISIBLE_ANY.exec(text)
  if (invisible !== null) return invisibleAt(text, invisible.index)
  if (/^\s*(?:\/\/|\/\*)/.test(text)) return 'a comment begins with #, not with // or /*'
  return CURLY.test(text) ? CURLY_QUOTES_SLIP : null
}

/**
 * What is wrong with a key or a value without quotes, although it can be read; null if it is as its author means it.
 * @param isAlone whether it begins its line, outside of brackets
 */
export function findWordSlip(word: string, isAlone: boolean): string | null {
  const invisible = INVISIBLE_END.exec(word)
  if (invisible !== null) return invisibleAt(word, invisible.index)
  if (CURLY_QUOTED.test(word)) return CURLY_QUOTES_SLIP
  if (isAlone && /^[–—•] /.test(word)) return `an item of a list begins with "-", not with "${word[0]}"`
  if (isAlone && /^-[^\s-]/.test(word)) return 'an item of a list needs a space after its "-"'
  return null
}

/** Why this text is no `key: value`, if it nearly is one: `name:web`, `name=web`. Null for any other text. */
export function missingSpace(text: string): string | null {
  const [, name, sign] = OTHER_SIGN.exec(text) ?? []
  if (name !== undefined) return `"${unquoted(name)}" needs ": " after it, not "${sign}"`
  const [, key] = NO_SPACE.exec(text) ?? []
  return key === undefined ? null : `"${unquoted(key)}:" has no space after the colon`
}

function invisibleAt(text: string, at: number): string {
  const char = text[at] ?? ''
  const code = char.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')
  const [, before] = /([\w.-]+:)\s*$/.exec(text.slice(Math.max(0, at - 200), at)) ?? []
  const place = before === undefined ? '' : ` after "${before}"`
  return `there is a ${INVISIBLE[char]} (U+${code})${place}; replace or remove it`
}

function unquoted(name: string): string {
  return name.replaceAll(/["']/g, '')
}
