import { RE2JS } from 're2js'
import { messageOf } from '../../../../runtime/errors.ts'
import { badRequest } from '../../../http/base/errors.ts'

const CHARS_MAX = 256
/** A match cannot be interrupted, and takes time in proportion to this and to the length of the line. */
const INSTRUCTIONS_MAX = 256

/** A test whether a regular expression (RE2) matches anywhere in a line. @throws HttpError 400 */
export function patternTest(pattern: string): (text: string) => boolean {
  if (pattern.length > CHARS_MAX) throw badRequest(`grep may have ${CHARS_MAX} characters`)
  let compiled: RE2JS
  try {
    compiled = RE2JS.compile(pattern)
  } catch (error) {
    throw badRequest(`grep is no regular expression of RE2: ${messageOf(error)}`)
  }
  if (compiled.programSize() > INSTRUCTIONS_MAX)
    throw badRequest('grep is too complex; use a shorter pattern')
  return (text) => compiled.test(text)
}
