/** One value in a text of rules, with the names that lead to it: `key "a" { policy = "read" }` is `key, a, policy`. */
export interface RuleAssignment {
  readonly path: readonly string[]
  /** Null for an empty block. JSON's `null` is the empty string, as in Consul. */
  readonly value: string | null
  readonly line: number
}

const DEPTH_MAX = 16

/**
 * Reads HCL or JSON that has only blocks and strings. One grammar covers both, and it keeps a name that is given twice, where
 * `JSON.parse` would lose the first rule.
 * @throws SyntaxError with the line
 */
export function readAssignments(text: string): readonly RuleAssignment[] {
  return new Reader(text).all()
}

class Reader {
  readonly #text: string
  readonly #pattern = /(\s+|,|#.*|\/\/.*|\/\*[\s\S]*?\*\/)|"(?:[^"\\\n]|\\.)*"|[\w.-]+|[{}[\]=:]/y
  readonly #found: RuleAssignment[] = []
  /** The next token; '' at the end. */
  #token = ''
  #line = 1

  constructor(text: string) {
    this.#text = text
    this.#advance()
  }

  all(): readonly RuleAssignment[] {
    if (this.#token === '{') this.#value([], 0)
    while (this.#token !== '') this.#item([], 0)
    return this.#found
  }

  #item(outer: readonly string[], depth: number): void {
    const path = [...outer, this.#word('a name')]
    while (!this.#take('=') && !this.#take(':') && this.#token !== '{') {
      if (path.length > DEPTH_MAX) throw this.#expected('= or {')
      path.push(this.#word('= or {'))
    }
    this.#value(path, depth)
  }

  #value(path: readonly string[], depth: number): void {
    const line = this.#line
    if (depth > DEPTH_MAX) throw new SyntaxError(`line ${line}: the blocks are nested too deeply`)
    if (this.#take('{')) {
      if (this.#token === '}' && path.length > 1) this.#found.push({ path, value: null, line })
      while (!this.#take('}')) {
        if (this.#token === '') throw this.#expected('}')
        this.#item(path, depth + 1)
      }
    } else if (this.#take('[')) {
      while (!this.#take(']')) this.#value(path, depth + 1)
    } else if (this.#take('null')) {
      this.#found.push({ path, value: '', line })
    } else if (this.#token.startsWith('"')) {
      this.#found.push({ path, value: this.#word('a value'), line })
    } else throw this.#expected('a value in double quotes')
  }

  #word(what: string): string {
    let word = this.#token
    if (!/^["\w]/.test(word)) throw this.#expected(what)
    try {
      if (word.startsWith('"')) word = JSON.parse(word) as string
    } catch {
      throw this.#expected('a string with the escapes of JSON')
    }
    this.#advance()
    return word
  }

  #take(token: string): boolean {
    if (this.#token !== token) return false
    this.#advance()
    return true
  }

  #advance(): void {
    this.#token = ''
    while (this.#token === '' && this.#pattern.lastIndex < this.#text.length) {
      const at = this.#pattern.lastIndex
      const [token, skipped] = this.#pattern.exec(this.#text) ?? []
      if (token === undefined) {
        throw new SyntaxError(
          `line ${this.#line}: cannot read ${JSON.stringify(this.#text.slice(at, at + 20))}`,
        )
      }
      if (skipped === undefined) this.#token = token
      else this.#line += skipped.split('\n').length - 1
    }
  }

  #expected(what: string): SyntaxError {
    return new SyntaxError(
      `line ${this.#line}: expected ${what}, found ${this.#token.slice(0, 40) || 'the end'}`,
    )
  }
}
