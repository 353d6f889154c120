/** Identifies the mistakes for which a caller may add a remedy of its own. */
export type ComposeMistake =
  | { readonly code: 'required-variable'; readonly name: string }
  | { readonly code: 'repeated-key'; readonly key: string }
  | { readonly code: 'missing-file'; readonly path: string }

/** A Compose file cannot be read. The message names file and line. */
export class ComposeError extends Error {
  readonly code = 'CMP_UNREADABLE'
  override name = 'ComposeError'
  /** The message for others than the owner of the files: without values of variables, and without text of env files. */
  readonly discreet: string
  readonly mistake: ComposeMistake | undefined

  constructor(message: string, discreet: string = message, mistake?: ComposeMistake) {
    super(message)
    this.discreet = discreet
    this.mistake = mistake
  }
}

/** The variables in a value exceed a bound. The message quotes nothing of the value. */
export class BoundError extends ComposeError {}
