import { CodedError } from '../../runtime/errors.ts'

/**
 * `HELPER_UNSUPPORTED`: this host cannot run the helper. `HELPER_AWAY`: the helper has ended or does not answer, so another try may
 * succeed. `HELPER_NO_ROOM`: a disk is full. `HELPER_FAILED`: any other failure of the helper's work.
 */
export type HelperErrorCode = 'HELPER_UNSUPPORTED' | 'HELPER_AWAY' | 'HELPER_NO_ROOM' | 'HELPER_FAILED'

/** A failure of a helper container. Its code is a `HelperErrorCode`, or the code of an error that the helper's own program has thrown. */
export class HelperError extends CodedError<string> {
  override readonly name = 'HelperError'
}
