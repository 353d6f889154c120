import { CodedError } from '../../runtime/errors.ts'

/** `GRD_UNSUPPORTED`: this set-up can have no guard. `GRD_SILENT`: its container was started, and does not work. */
export type GuardErrorCode = 'GRD_UNSUPPORTED' | 'GRD_SILENT'

/** Why this host has no guard. The message is a sentence for the operator. */
export class GuardError extends CodedError<GuardErrorCode> {
  override name = 'GuardError'
}
