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

/** Hosts report their errors to each other as text, also between releases, so these words must not change. */
const NO_HOST_HAS = 'no host that answers has'

/** Creates the error for content that none of the reachable hosts can send. `what` completes the sentence. */
export function noHostHas(what: string): SourceError {
  return new SourceError('SRC_NOT_FOUND', `${NO_HOST_HAS} ${what}`)
}

/** Whether the error in a host's report was created by `noHostHas`. */
export function saysNoHostHas(error: string | null): boolean {
  return error?.startsWith(NO_HOST_HAS) === true
}

/** The command line receives the same code whether or not the agent has a leader, and recognises these words. They must not change. */
const HAS_NO_LEADER = 'has no leader'

/** Creates the error for a source that a node without a leader does not know. The source may exist nevertheless. */
export function unknownWithoutLeader(name: string): SourceError {
  return new SourceError(
    'SRC_NOT_FOUND',
    `this node knows no source "${name}", but it ${HAS_NO_LEADER} and may have missed it`,
  )
}

/** Whether the body of an agent's 404 response holds the error of `unknownWithoutLeader`. */
export function saysUnknownWithoutLeader(body: Buffer): boolean {
  return body.includes(HAS_NO_LEADER)
}
