import { readFileSync } from 'node:fs'
import { ComposeFailure, refuse } from './failure.ts'

export type Variables = Readonly<Record<string, string | undefined>>

/** `$$`, `$NAME`, or `${NAME}` with an operator and a word, which may hold one further level of braces. */
const REFERENCE = /\$(?:\$|([A-Za-z_]\w*)|\{([A-Za-z_]\w*)(?:(:?)([-+?])((?:[^{}]|\{[^{}]*\})*))?\}|(\{))/g
const ASSIGNMENT = /^(?:export )?([\w.-]+)=(?:'([^']*)'|"([^"\\]*)"|([^'"].*?)?)(?:\s+#.*)?$/

/** Replaces the variables in a text. `place` names it in an error. @throws ComposeFailure if a required one is missing */
export function interpolate(text: string, variables: Variables, place: string): string {
  return text.replace(REFERENCE, (whole, bare, braced, colon, operator, word, malformed) => {
    if (whole === '$$') return '$'
    if (malformed !== undefined) refuse(`the interpolation in ${text}`)
    const value = variables[bare ?? braced]
    const isMissing = value === undefined || (colon === ':' && value === '')
    if (operator === '+') return isMissing ? '' : interpolate(word, variables, place)
    if (!isMissing || operator === undefined) return value ?? ''
    if (operator === '-') return interpolate(word, variables, place)
    const reason = `required variable ${braced} is missing a value${word && `: ${word}`}`
    throw new ComposeFailure(`error while interpolating ${place}: ${reason}`)
  })
}

/** Reads an env file whose values have one line each, and no backslash between double quotes. */
export function readEnvFile(path: string, outer: Variables): Record<string, string> {
  const values: Record<string, string> = {}
  for (const line of readFileSync(path, 'utf8')
    .replace(/^\uFEFF/, '')
    .split('\n')) {
    if (/^\s*(#|$)/.test(line)) continue
    const [, name = '', literal, quoted, bare = ''] =
      ASSIGNMENT.exec(line.trim()) ?? refuse(`the line ${line} of an env file`)
    values[name] = literal ?? interpolate(quoted ?? bare, { ...values, ...outer }, path)
  }
  return values
}
