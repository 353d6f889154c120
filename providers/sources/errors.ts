import { CodedError } from '../../runtime/errors.ts'

/**
 * `SRC_REFUSED`: the request or the content cannot be accepted, and another try would end the same way. `SRC_NOT_FOUND`: no such
 * source, revision or blob. `SRC_BUSY`: others keep writing. `SRC_FAILED`: something broke off, and another try may help.
 */
type SourceErrorCode = 'SRC_REFUSED' | 'SRC_NOT_FOUND' | 'SRC_BUSY' | 'SRC_FAILED'

/** Its message is for the user: it names the file, says what to do next, and holds no secret. */
export class SourceError extends CodedError<SourceErrorCode> {
  override readonly name = 'SourceError'
}

/** Creates the error for content that none of the reachable hosts can send. `what` completes the sentence. */
export function noHostHas(what: string): SourceError {
  return new SourceError('SRC_NOT_FOUND', `no host that answers has ${what}`)
}

/** Creates the error for a source that a node without a leader does not know. The source may exist nevertheless. */
export function unknownWithoutLeader(name: string): SourceError {
  return new SourceError(
    'SRC_NOT_FOUND',
    `this node knows no source "${name}", but it has no leader and may have missed it`,
  )
}
