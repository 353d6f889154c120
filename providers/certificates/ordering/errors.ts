import { CodedError } from '../../../runtime/errors.ts'

/** A request about ordering that is refused. The message says what to do next. */
export class OrderingError extends CodedError<
  'ORD_OFF' | 'ORD_BAD_NAME' | 'ORD_NOT_WANTED' | 'ORD_TOO_MANY'
> {
  override name = 'OrderingError'
}
