import type { RE2JS } from 're2js'
import { onFirstUse } from '../../../runtime/on-first-use.ts'
import { FilterError } from './errors.ts'
import { FILTER_LIMITS } from './expression.ts'

const re2jsModule = onFirstUse<typeof import('re2js')>(import.meta, 're2js')

/** How many compiled expressions are kept. */
const COMPILED_MAX = 128
/** How many results are kept for each. */
const ANSWERS_MAX = 512
/** The result for a longer text is not kept. */
const KEPT_CHARS_MAX = 256

const compiled = new Map<string, (text: string) => boolean>()

/**
 * A test whether the expression (RE2) matches anywhere in a text. It takes time linear in the text, whatever the expression.
 * The most recently used expressions stay compiled, because clients send the same ones again and again.
 * @throws FilterError `FLT_REGEX`
 */
export function regexTest(expression: string): (text: string) => boolean {
  const test = compiled.get(expression) ?? compile(expression)
  // Deleting and setting it again makes it the last, so the first is the least recently used.
  compiled.delete(expression)
  compiled.set(expression, test)
  for (const oldest of compiled.keys()) {
    if (compiled.size <= COMPILED_MAX) break
    compiled.delete(oldest)
  }
  return test
}

function compile(expression: string): (text: string) => boolean {
  const { regexChars, regexInstructions } = FILTER_LIMITS
  if (expression.length > regexChars) {
    throw invalid(`it has ${expression.length} characters, the limit is ${regexChars}`)
  }
  let regex: RE2JS
  try {
    regex = re2jsModule().RE2JS.compile(expression)
  } catch (error) {
    throw invalid((error as Error).message)
  }
  if (regex.programSize() > regexInstructions) throw invalid('it is too complex')
  const answers = new Map<string, boolean>()
  return (text) => {
    const known = answers.get(text)
    if (known !== undefined) return known
    const matches = regex.test(text)
    if (text.length > KEPT_CHARS_MAX) return matches
    if (answers.size >= ANSWERS_MAX) answers.clear()
    answers.set(text, matches)
    return matches
  }
}

function invalid(reason: string): FilterError {
  return new FilterError('FLT_REGEX', `failed to compile regular expression: ${reason}`)
}
