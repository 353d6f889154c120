import { CodedError } from '../../runtime/errors.ts'

/** Stable codes of the errors of service files. */
type ServiceFileErrorCode = 'FIL_SYNTAX' | 'FIL_INVALID' | 'FIL_TOO_LARGE' | 'FIL_UNREADABLE' | 'FIL_TAKEN'

/** A service file cannot be used. The message says what is wrong, without the name of the file. */
export class ServiceFileError extends CodedError<ServiceFileErrorCode> {
  override name = 'ServiceFileError'
}
