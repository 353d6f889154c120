/**
 * An error with a stable code, out of those that `Code` lists. A subclass spells out its `name`, because the bundler renames classes
 * whose names collide.
 */
export class CodedError<Code extends string> extends Error {
  readonly code: Code

  constructor(code: Code, message: string, { cause }: ErrorOptions = {}) {
    super(message, cause === undefined ? undefined : { cause })
    this.code = code
  }
}
