import { BoundError, ComposeError } from './errors.ts'

/** Values of variables; undefined = not set. */
export type Variables = (name: string) => string | undefined

/** A text after replacement, and the variables in it that have neither a value nor a default. */
interface Interpolated {
  readonly text: string
  readonly unset: readonly string[]
}

const NAME = /[A-Za-z_][A-Za-z0-9_]*/y
const OPERATOR = /:?[-+?]/y
const NESTING_MAX = 16
/** Most characters that variables may add to a value. Each line `A=$A$A` of an env file doubles it. */
export const GROWTH_MAX = 1024 * 1024

/**
 * Replaces variables as Compose does: `$NAME`, `${NAME}`, `${NAME:-default}`, `${NAME-default}`, `${NAME:+instead}`,
 * `${NAME+instead}`, `${NAME:?error}`, `${NAME?error}`; `$$` is a dollar sign, and so is a `$` before anything else. The text
 * after an operator may contain variables itself.
 * (docs.docker.com, Compose file reference, "Interpolation")
 * @throws ComposeError for a syntax error, and for a variable that is required and not set
 */
export function interpolate(source: string, variables: Variables): Interpolated {
  const parser = new Interpolation(source, variables)
  const text = parser.read(source.length, 0)
  return { text, unset: [...new Set(parser.unset)] }
}

/** Reads a source from left to right. */
class Interpolation {
  readonly #source: string
  readonly #variables: Variables
  #at = 0
  #pairs: ReadonlyMap<number, number> | undefined
  readonly unset: string[] = []

  constructor(source: string, variables: Variables) {
    this.#source = source
    this.#variables = variables
  }

  /** Reads up to `end` and replaces the variables on the way. */
  read(end: number, depth: number): string {
    if (depth > NESTING_MAX)
      throw new BoundError(`variables are nested too deep: more than ${NESTING_MAX} levels`)
    let text = ''
    while (this.#at < end) {
      const char = this.#source[this.#at++]
      text += char === '$' ? this.#dollar(depth) : char
      if (text.length > this.#source.length + GROWTH_MAX) {
        throw new BoundError(
          `variables add more than ${GROWTH_MAX} characters to this value; look for one that repeats itself, as in A=$A$A`,
        )
      }
    }
    return text
  }

  /** What stands after a dollar sign. Before anything but a name and a brace it stands for itself. */
  #dollar(depth: number): string {
    const next = this.#source[this.#at]
    if (next === '$' || next === '{') {
      this.#at++
      return next === '$' ? '$' : this.#braced(depth)
    }
    const name = this.#match(NAME)
    return name === '' ? '$' : this.#value(name)
  }

  #braced(depth: number): string {
    const opening = this.#at - 1
    const name = this.#match(NAME)
    if (name === '') {
      throw new ComposeError('"${" is not followed by the name of a variable; write "$${" for the text "${"')
    }
    const operator = this.#match(OPERATOR)
    const end = operator === '' ? this.#at : this.#closing(opening)
    if (this.#source[end] !== '}') throw new ComposeError(`"\${${name}" has no closing "}"`)
    if (operator === '') {
      this.#at++
      return this.#value(name)
    }
    const unsetBefore = this.unset.length
    const written = this.#source.slice(this.#at, end)
    const argument = this.read(end, depth + 1)
    this.#at = end + 1
    const current = this.#variables(name)
    const isSet = current !== undefined && !(operator.startsWith(':') && current === '')
    const takesArgument = operator.endsWith('+') ? isSet : !isSet
    // Variables in an argument that is not used need no value.
    if (!takesArgument) this.unset.length = unsetBefore
    if (operator.endsWith('+')) return isSet ? argument : ''
    if (isSet) return current
    if (operator.endsWith('?')) {
      const told = (why: string) =>
        `the variable ${name} is required and not set${why === '' ? '' : `: ${why}`}`
      throw new ComposeError(told(argument), told(written), { code: 'required-variable', name })
    }
    return argument
  }

  /** The place of the brace that ends an argument, which may hold pairs of braces itself; -1 without one. */
  #closing(opening: number): number {
    this.#pairs ??= pairsOfBraces(this.#source)
    return this.#pairs.get(opening) ?? this.#source.indexOf('}', this.#at)
  }

  /** Takes what `pattern`, which must be sticky, finds here; "" if it finds nothing. */
  #match(pattern: RegExp): string {
    pattern.lastIndex = this.#at
    const found = pattern.exec(this.#source)?.[0] ?? ''
    this.#at += found.length
    return found
  }

  #value(name: string): string {
    const found = this.#variables(name)
    if (found === undefined) this.unset.push(name)
    return found ?? ''
  }
}

/** The place of each closing brace, by the place of its opening one. */
function pairsOfBraces(source: string): ReadonlyMap<number, number> {
  const pairs = new Map<number, number>()
  const open: number[] = []
  for (let at = 0; at < source.length; at++) {
    if (source[at] === '{') open.push(at)
    const opening = source[at] === '}' ? open.pop() : undefined
    if (opening !== undefined) pairs.set(opening, at)
  }
  return pairs
}
