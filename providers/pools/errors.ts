import { CodedError } from '../../runtime/errors.ts'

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
