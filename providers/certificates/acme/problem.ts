import { fieldsOf } from '../../../runtime/json.ts'
import { abridged, shorten } from '../../../runtime/text.ts'
import type { AcmeProblem } from './types.ts'

const TYPE_PREFIX = 'urn:ietf:params:acme:error:'
const DETAIL_CHARS_MAX = 500
const NAME_CHARS_MAX = 255
/** One for each name of the largest order that Let's Encrypt takes. */
const SUBPROBLEMS_MAX = 100
const SUBPROBLEMS_SHOWN = 3

/** Null for a value that is no problem document. */
export function readProblem(value: unknown, isSubproblem = false): AcmeProblem | null {
  const { type, detail, identifier, subproblems } = fieldsOf(value)
  if (typeof type !== 'string') return null
  const name = fieldsOf(identifier).value
  const parts = Array.isArray(subproblems) && !isSubproblem ? subproblems.slice(0, SUBPROBLEMS_MAX) : []
  return {
    type: oneLine(type.replace(TYPE_PREFIX, '').replaceAll(' ', ''), 80),
    detail: typeof detail === 'string' ? oneLine(detail, DETAIL_CHARS_MAX) : '',
    name: typeof name === 'string' ? oneLine(name, NAME_CHARS_MAX) : null,
    subproblems: parts.flatMap((part) => readProblem(part, true) ?? []),
  }
}

/** A problem for people: `caa: "No issuer is allowed"`. The quotes keep the CA's words, which have names, out of a debug bundle. */
export function problemText({ type, detail, name, subproblems }: AcmeProblem): string {
  const text = `${type}${name === null ? '' : ` for "${name}"`}${detail === '' ? '' : `: "${detail}"`}`
  return subproblems.length === 0
    ? text
    : `${text} (${abridged(subproblems.map(problemText), SUBPROBLEMS_SHOWN)})`
}

/** The text goes to terminals and logs, where control characters would act and a double quote would end the quotation. */
function oneLine(text: string, charsMax: number): string {
  const plain = text.replace(/[\p{C}\s]+/gu, ' ').replaceAll('"', "'")
  return shorten(plain.trim(), charsMax).toWellFormed()
}
