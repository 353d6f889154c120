import { findForeignLine, findLineSlip, type Slip } from './slips.ts'

const TOKEN = /[ \t\r\n]+|[[\]{}:,]|(?:true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?)(?![\w.])/y

/**
 * Finds the first mistake of the kinds that people make in JSON. `JSON.parse` names no line for most of them, quotes values that may be
 * secret, and takes the last of two fields with one name. Null does not mean that the text is valid.
 */
export function findJsonSlip(text: string): Slip | null {
  const slip = (at: number, what: string): Slip =>
    findForeignLine(text) ?? { line: text.slice(0, at).split(/\r\n?|\n/).length, what }
  /** The names in each open pair of brackets. */
  const open: (Set<string> | null)[] = []
  let last = ''
  let lastAt = 0
  for (let at = 0, token = ''; at < text.length; at += token.length) {
    token = tokenAt(text, at)
    if (token === '') return slip(at, whyNoToken(text.slice(at, at + 8)))
    if (token.trim() === '') continue
    if (last !== '' && open.length === 0)
      return slip(at, 'more follows after the end; put all entries into one [ ]')
    if (token === '[' || token === '{') open.push(token === '{' ? new Set() : null)
    else if (token === ']' || token === '}') {
      if (last === ',') return slip(lastAt, `remove the comma before ${token}`)
      open.pop()
    } else if (token === ':' && last.startsWith('"')) {
      if (open.at(-1)?.has(last)) return slip(lastAt, `${last.slice(0, 200)} is given twice`)
      open.at(-1)?.add(last)
    }
    if (/^[,\]}]/.test(token) && (last === ':' || last === ','))
      return slip(at, `a value is missing before "${token}"`)
    last = token
    lastAt = at
  }
  return last === '' ? slip(0, 'it is empty') : null
}

/** "" if no token begins here. */
function tokenAt(text: string, at: number): string {
  if (text[at] !== '"') {
    TOKEN.lastIndex = at
    return TOKEN.exec(text)?.[0] ?? ''
  }
  for (let end = at + 1; end < text.length && text[end] !== '\n'; end++) {
    if (text[end] === '"') return text.slice(at, end + 1)
    if (text[end] === '\\') end++
  }
  return ''
}

function whyNoToken(start: string): string {
  if (/^(?:#|\/[/*])/.test(start)) return 'JSON has no comments; remove it'
  if (start.startsWith('"')) return 'a " has no other " on its line'
  if (start.startsWith("'")) return `write " instead of '`
  if (/^(?:[-+.\d]|NaN|Infinity)/.test(start))
    return 'write a number as plain digits, and text in double quotes'
  if (/^\w/.test(start)) return 'names and text need double quotes; true, false and null are in lower case'
  return (
    findLineSlip(start.charAt(0)) ?? `the character ${JSON.stringify(start.charAt(0))} does not belong here`
  )
}
