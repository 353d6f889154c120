import { CodedError } from '../../runtime/errors.ts'

/** `NET_NOT_YET`: the same call may succeed later. `NET_REFUSED`: it needs a change by the operator. */
export type NetworkErrorCode = 'NET_NOT_YET' | 'NET_REFUSED'

/** Why this host cannot use a cluster network. The message is a sentence for the operator. */
export class NetworkError extends CodedError<NetworkErrorCode> {
  override name = 'NetworkError'
}
