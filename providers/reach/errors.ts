import { CodedError } from '../../runtime/errors.ts'

/** Why a copy could not be connected. The position is the answer on the wire, after 0 for success, so new codes go to the end. */
export const REACH_CODES = [
  /** Its owner announces no such tunnel. */
  'RCH_UNKNOWN',
  /** The program refuses the connection. */
  'RCH_REFUSED',
  /** A quota of the service or a bound of an agent is used up. */
  'RCH_BUSY',
  /** `constellation.reach.nodes` does not name this node, or the address is not one to lead a connection to. */
  'RCH_FORBIDDEN',
  /** Its host or its agent does not answer. */
  'RCH_UNREACHABLE',
] as const

export type ReachCode = (typeof REACH_CODES)[number]

/** A connection to a copy of a service was not made. No byte of the client has reached the copy. */
export class ReachError extends CodedError<ReachCode> {
  override readonly name = 'ReachError'
}

/** The code of whatever a connection attempt has thrown. */
export function codeOf(thrown: unknown): ReachCode {
  return thrown instanceof ReachError ? thrown.code : 'RCH_UNREACHABLE'
}
