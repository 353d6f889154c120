import { CodedError } from '../../runtime/errors.ts'

/** Stable codes of the errors of the Docker source. A code is never reused for another meaning. */
export type DockerErrorCode =
  | 'DKR_UNREACHABLE'
  | 'DKR_DENIED'
  | 'DKR_FOLDER_CLOSED'
  | 'DKR_FILTERED'
  | 'DKR_TIMEOUT'
  | 'DKR_VERSION'
  | 'DKR_REFUSED'
  | 'DKR_STREAM_ENDED'
  | 'DKR_GARBLED'

/** An expected failure in the exchange with an engine. The message is a sentence for the operator. */
export class DockerError extends CodedError<DockerErrorCode> {
  override name = 'DockerError'
}

/** Tells whether the engine has not answered a request in time. It may still carry the request out. */
export function isTimeout(error: unknown): boolean {
  return error instanceof DockerError && error.code === 'DKR_TIMEOUT'
}
