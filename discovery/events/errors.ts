import { CodedError } from '../../runtime/errors.ts'

/** Stable codes of the errors of user events. A code is never reused for another meaning. */
type EventErrorCode =
  /** The event exceeds a limit, or one of its filters is not a regular expression. */
  | 'EVT_INVALID'
  /** A message of the mesh is not an event. */
  | 'EVT_BAD_MESSAGE'

/** An invalid user event. */
export class EventError extends CodedError<EventErrorCode> {
  override name = 'EventError'
}
