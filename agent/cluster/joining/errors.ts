import { CodedError, type CodedErrorOptions } from '../../../runtime/errors.ts'

const EXIT_CODES = {
  JON_REFUSED: 1,
  /** The token or a flag is malformed. */
  JON_USAGE: 64,
  /** Nobody answered, or the cluster cannot commit now. The same command may work later. */
  JON_LATER: 75,
} as const

/** `init`, `join` or `invite` cannot go on. The message tells the operator what to do, and never holds a secret. */
export class JoinError extends CodedError<keyof typeof EXIT_CODES> {
  override name = 'JoinError'
  readonly exitCode: number

  constructor(code: keyof typeof EXIT_CODES, message: string, options?: CodedErrorOptions) {
    super(code, message, options)
    this.exitCode = EXIT_CODES[code]
  }
}

/** The error for something that repeating does not mend. */
export function refusal(message: string, remedy?: string): JoinError {
  return new JoinError('JON_REFUSED', message, { remedy })
}
