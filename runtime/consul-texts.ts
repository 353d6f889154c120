// Consul's API has no error codes, so its clients recognise these errors by their text. Our command line and web UI do the same, also
// with agents of other releases. Do not reword the texts. This file imports nothing, because the web UI bundles it.

/** Begins the message of a request or a transaction operation that the caller is not allowed to perform. */
export const PERMISSION_DENIED = 'Permission denied'

/** Names a caller without a token in a denial. */
export const ANONYMOUS_TOKEN = 'anonymous token'

/** Names a caller with a token in a denial, before its accessor. */
export const NAMED_TOKEN = 'token with AccessorID'

/** Part of the denial of a request that only root may make in a cluster without access control. */
export const NEEDS_SOCKET = "it needs the agent's unix socket"

/** Stands between the caller and the missing permission in a denial. */
export const LACKS_PERMISSION = 'lacks permission'

/** Part of the message for an unknown token, policy or role. */
export const ACL_NOT_FOUND = 'ACL not found'

/** Part of the message of `force-leave` for an unknown node. */
export const NO_NODE_FOUND = 'No node found'

/** Part of the message for an unknown session. `consensus/state` may import nothing, so it repeats this text. */
export const INVALID_SESSION = 'invalid session'

/** Tells whether an error message is a denial. The status is not enough, because a denied transaction is answered with 409. */
export function isPermissionDenied(message: string): boolean {
  return message.startsWith(PERMISSION_DENIED)
}

/** Tells whether an error message denies a request that carried no token. */
export function isAnonymousDenied(message: string): boolean {
  return message.includes(`${ANONYMOUS_TOKEN} ${LACKS_PERMISSION}`)
}
