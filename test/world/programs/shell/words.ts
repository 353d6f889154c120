/* Turns the words of a shell command into arguments. */

import { existsSync, readdirSync } from 'node:fs'
import type { Script, Word, WordPart } from 'unbash'

/** What the expansions of a word need from their shell. */
export interface Scope {
  variable(name: string): string | undefined
  /** Runs a script, and resolves with what it prints. */
  outputOf(script: Script): Promise<string>
  refuse(what: string): never
}

/** Stands for a `*` that is not quoted. No argument can contain it. */
const STAR = '\0'

/** Returns the arguments that a word gives: with its expansions, split where those are not quoted, and with the files that match. */
export async function fieldsOf(
  { parts, value }: Pick<Word, 'value'> & Partial<Word>,
  scope: Scope,
): Promise<string[]> {
  if (parts === undefined) return [value]
  const fields: (string | null)[] = [null]
  for (const part of parts) {
    const text = await textOf(part, scope)
    const isSplit = part.type.endsWith('Expansion')
    for (const [at, piece] of (isSplit ? text.split(/\s+/) : [text]).entries()) {
      if (at > 0) fields.push(null)
      if (!isSplit || piece !== '') fields.push((fields.pop() ?? '') + piece)
    }
  }
  return fields.flatMap((field) => (field === null ? [] : matchesOf(field)))
}

/** Returns the value of a word that is neither split nor matched, as in an assignment. */
export async function unsplit({ parts, value }: Word, scope: Scope): Promise<string> {
  return parts === undefined ? value : (await joined(parts, scope)).replaceAll(STAR, '*')
}

async function joined(parts: readonly WordPart[], scope: Scope): Promise<string> {
  let text = ''
  for (const part of parts) text += await textOf(part, scope)
  return text
}

async function textOf(part: WordPart, scope: Scope): Promise<string> {
  if (part.type === 'Literal' || part.type === 'SingleQuoted') return part.value
  if (part.type === 'Glob' && part.kind === 'star') return STAR
  if (part.type === 'DoubleQuoted') return joined(part.parts, scope)
  if (part.type === 'SimpleExpansion') return scope.variable(part.text.slice(1)) ?? ''
  if (part.type === 'CommandExpansion' && part.script !== undefined)
    return (await scope.outputOf(part.script)).replace(/\n+$/, '')
  if (
    part.type === 'ParameterExpansion' &&
    part.operation?.type === 'Default' &&
    part.operation.operator === ':-'
  )
    return scope.variable(part.parameter) || unsplit(part.operation.operand, scope)
  return scope.refuse(part.text)
}

/** A pattern that matches no file stays as it is written. */
function matchesOf(field: string): string[] {
  if (!field.includes(STAR)) return [field]
  let paths = ['']
  for (const name of field.split('/')) {
    const pattern = new RegExp(`^(?!\\.)${name.split(STAR).map(RegExp.escape).join('.*')}$`, 's')
    const namesAt = (path: string): string[] =>
      name.includes(STAR) ? namesIn(path || '.').filter((each) => pattern.test(each)) : [name]
    paths = paths.flatMap((path) => namesAt(path).map((each) => `${path}${each}/`))
  }
  const found = paths
    .map((path) => path.slice(0, -1))
    .filter((path) => field.endsWith(STAR) || existsSync(path))
  return found.length > 0 ? found.sort() : [field.replaceAll(STAR, '*')]
}

function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder)
  } catch {
    return []
  }
}
