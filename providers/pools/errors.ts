import { CodedError, messageOf } from '../../runtime/errors.ts'

/**
 * `POOL_UNSUPPORTED`: this host cannot have pools. `POOL_MISSING`: the pool does not exist. `POOL_NO_ROOM`: the disk is too full.
 * `POOL_BAD_INCREMENT`: a stream does not fit its parent. `POOL_AWAY`: the helper container has ended or does not answer, so another
 * try may succeed. `POOL_FAILED`: a program has failed.
 */
export type PoolErrorCode =
  | 'POOL_UNSUPPORTED'
  | 'POOL_MISSING'
  | 'POOL_NO_ROOM'
  | 'POOL_BAD_INCREMENT'
  | 'POOL_AWAY'
  | 'POOL_FAILED'

/** Its message is one line for the operator, with the remedy if there is one. */
export class PoolError extends CodedError<PoolErrorCode> {
  override readonly name = 'PoolError'
}

/** Begins the message about a snapshot that may not be of one moment. It reaches a standby of any release as text, so do not reword it. */
export const DISCARDED = 'the snapshot was discarded'

/** Tells whether an error is about such a snapshot, so that another attempt may succeed. */
export function isDiscarded(error: unknown): boolean {
  return messageOf(error).includes(DISCARDED)
}
