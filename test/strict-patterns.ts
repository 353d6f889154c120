/**
 * Makes the patterns of `t.match`, `t.has`, `t.hasStrict`, `t.throws` and `t.rejects` mean what they seem to say. As tap comes,
 * `{ list: [] }` accepts any list. `npm test` and `npx tap` load this file before the tests. It works at run time, so it also
 * covers patterns from variables and tables, which no linter sees.
 */
import { Has } from 'tcompare'

/** A name, id, address or status. */
const ONE_WORD = /^[\w.:@/-]+$/

// All of tap's partial comparisons extend Has, which calls this method for each value in the pattern.
const { simpleMatch } = Has.prototype
Has.prototype.simpleMatch = function (this: Has): void {
  simpleMatch.call(this)
  if (!this.simple || fits(this.object, this.expect, this.parent !== null)) return
  this.simple = false
  this.unmatch()
}

/** Whether a value that tap has accepted also keeps our rules. tap compares its children afterwards. */
function fits(found: unknown, pattern: unknown, isNested: boolean): boolean {
  if (pattern === null || pattern === undefined || typeof pattern === 'function') return true
  if (typeof pattern !== 'object') {
    const isText = typeof found === 'string' && typeof pattern === 'string'
    return (isText && !(isNested && ONE_WORD.test(found))) || found === pattern || Object.is(found, pattern)
  }
  if (Symbol.iterator in pattern) return sizeOf(found) === sizeOf(pattern)
  return !isEmptyObject(pattern) || isEmptyObject(found)
}

function sizeOf(value: unknown): number | undefined {
  return value instanceof Map || value instanceof Set ? value.size : (value as ArrayLike<unknown>).length
}

function isEmptyObject(value: unknown): boolean {
  return (
    Object.prototype.toString.call(value) === '[object Object]' && Object.keys(value as object).length === 0
  )
}
