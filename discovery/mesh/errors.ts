import { CodedError, messageOf } from '../../runtime/errors.ts'

/** Stable codes of the errors of the mesh. A code is never reused for another meaning. */
export type MeshErrorCode =
  | 'MSH_UNREACHABLE'
  /** The dialled address belongs to this node. */
  | 'MSH_SELF'
  | 'MSH_TIMEOUT'
  | 'MSH_CLOSED'
  | 'MSH_REMOTE'
  | 'MSH_WRONG_KEY'
  | 'MSH_WRONG_CLUSTER'
  /** One of the two ends has reached its maximum number of connections. */
  | 'MSH_FULL'
  | 'MSH_PROTOCOL'
  | 'MSH_TOO_LARGE'
  | 'MSH_STOPPED'
  | 'MSH_NO_KEY'
  | 'MSH_KEY_FILE'
  | 'MSH_IDENTITY'
  | 'MSH_LISTEN'
  /** Another process with the identity of this node is already connected. */
  | 'MSH_IDENTITY_IN_USE'
  /** One of the two ends has revoked the identity of the other. */
  | 'MSH_REVOKED'
  /** A package of libp2p lacks a private field that the mesh needs. */
  | 'MSH_LIBRARY'

/** An expected failure of the mesh; the message is a sentence for the operator. */
export class MeshError extends CodedError<MeshErrorCode> {
  override name = 'MeshError'
}

/** The machine refused the connection: nobody listens at this address. Every other failed dial proves nothing about the peer. */
export class NobodyListensError extends MeshError {
  constructor(address: string, options: { cause?: unknown } = {}) {
    super('MSH_UNREACHABLE', `${address}: nobody listens there (connection refused)`, options)
    this.name = 'NobodyListensError'
  }
}

/** Only the text of a refusal reaches the peer, which may run another release, so these words must not change. */
export const NO_SOCKETS_TEXT = 'accepts no sockets'

/** Tells whether the peer has refused a socket because it has no handler for the socket's purpose. */
export function isUnknownPurpose(error: MeshError): boolean {
  return error.message.includes(NO_SOCKETS_TEXT)
}

/** Why a request is refused while its channel waits for the next attempt. It may be quoted in a peer's error, so do not reword it. */
export const CHANNEL_NOT_OPENED = 'the channel could not be opened'

/** Tells whether a request failed because its channel could not be opened, now (in libp2p's words) or at the last attempt. */
export function isChannelUnavailable(error: unknown): boolean {
  const message = messageOf(error)
  return message.includes('could not negotiate') || message.includes(CHANNEL_NOT_OPENED)
}

/** The message of `MSH_SELF`. libp2p wraps an error of the handshake and keeps only its message, so the code does not reach the dialer. */
export const SELF_DIAL = 'that is this node itself'

/** Tells the dialer whether the handshake, or libp2p before it, found that the dialled address belongs to this node. */
export function isSelfDial(error: unknown): boolean {
  const message = messageOf(error)
  return message.includes(SELF_DIAL) || message.includes('dial self')
}
