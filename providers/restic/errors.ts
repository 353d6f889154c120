import { CodedError } from '../../runtime/errors.ts'

/**
 * `RESTIC_INVALID`: a target or a credential is malformed. `RESTIC_UNSUPPORTED`: a host lacks a program. `RESTIC_MISSING`: the target
 * has no such repository. `RESTIC_DENIED`: the credential or the server's key was refused.
 */
export type ResticErrorCode =
  | 'RESTIC_INVALID'
  | 'RESTIC_UNSUPPORTED'
  | 'RESTIC_MISSING'
  | 'RESTIC_WRONG_PASSWORD'
  | 'RESTIC_DENIED'
  | 'RESTIC_AWAY'
  | 'RESTIC_FULL'
  | 'RESTIC_LOCKED'
  | 'RESTIC_FAILED'

/** Its message is one line for the user: it names the target, says what to do next, and holds no secret. */
export class ResticError extends CodedError<ResticErrorCode> {
  override readonly name = 'ResticError'
}
