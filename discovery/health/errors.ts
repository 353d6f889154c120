import { CodedError } from '../../runtime/errors.ts'

/** Stable codes of the errors of discovery/health. A code is never reused for another meaning. */
type HealthErrorCode = 'HLT_FILE_DAMAGED' | 'HLT_FILE_FAILED'

/** An expected failure of the check runner; the message is a sentence for the operator. */
export class HealthError extends CodedError<HealthErrorCode> {
  override name = 'HealthError'
}
