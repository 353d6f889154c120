/** What an error may have beside its code and its problem. */
export interface CodedErrorOptions extends ErrorOptions {
  /** What to do, as an order without a full stop: "run this with sudo". The command line prints it before the problem. */
  readonly remedy?: string | undefined
}

/** The two parts of the message of an error that says what to do. */
export interface ErrorAdvice {
  readonly problem: string
  readonly remedy: string
}

/**
 * An error with a stable code, out of those that `Code` lists. A subclass spells out its `name`, because the bundler renames classes
 * whose names collide.
 */
export class CodedError<Code extends string> extends Error {
  readonly code: Code
  /** Present if the error has a remedy. The message has both parts too, so that a log or another error that quotes it loses nothing. */
  declare readonly advice?: ErrorAdvice

  constructor(code: Code, problem: string, { cause, remedy }: CodedErrorOptions = {}) {
    super(remedy ? `${problem}; ${remedy}` : problem, cause === undefined ? undefined : { cause })
    this.code = code
    if (remedy) this.advice = { problem, remedy }
  }
}

/** Returns the problem and the remedy of an error, to pass both on. An error without a remedy has its message as the problem. */
export function adviceOf(error: Error): ErrorAdvice {
  return (error instanceof CodedError && error.advice) || { problem: error.message, remedy: '' }
}

/** The message of whatever was thrown. */
export function messageOf(thrown: unknown): string {
  return thrown instanceof Error ? thrown.message : String(thrown)
}

/** Whatever was thrown, for an interface that takes only an `Error`. */
export function asError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(String(thrown))
}
