import { CodedError } from '../../../runtime/errors.ts'

/** A change of tokens, policies or roles is refused, and nothing has changed. The message never holds a secret. */
export class AccessError extends CodedError<'ACL_INVALID' | 'ACL_CONFLICT'> {
  override name = 'AccessError'
}

/** What was asked for is wrong in itself. */
export function invalid(message: string): AccessError {
  return new AccessError('ACL_INVALID', message)
}

/** What was asked for cannot be done in the present state of the cluster. */
export function conflict(message: string): AccessError {
  return new AccessError('ACL_CONFLICT', message)
}

/** The newest rules give the caller other rights than those that allowed its write. Nothing was written: judge it again. */
export class RightsChanged extends AccessError {
  constructor() {
    super('ACL_CONFLICT', 'the rights of the caller have changed: try again')
  }
}
