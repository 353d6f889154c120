import type { CallOptions } from '../../../consensus/client.ts'
import type { Solver } from './solver.ts'

/** Why a certificate could not be obtained. `code` is the code of the finding that reports the problem. */
export interface OrderProblem {
  readonly code: string
  readonly message: string
  /** Why the other type of challenge did not work either. */
  readonly also?: OrderProblem
}

/**
 * The states of a wanted certificate. `valid`: no renewal is due. `waiting`: an attempt is due but has not started. `ordering`:
 * an attempt is running. `failing`: the last attempt failed, or an outage or rate limit delays the next. `refused`: the cluster
 * will not order the certificate, and `problem` says why.
 */
export const ORDER_STATES = ['valid', 'waiting', 'ordering', 'failing', 'refused'] as const

/** One certificate that the cluster wants. Times are milliseconds since the epoch. */
export interface OrderStatus {
  /** The name or wildcard that is ordered, which also becomes the id of the certificate. */
  readonly id: string
  /** The wanted names that the certificate covers. A wildcard may cover many. */
  readonly names: readonly string[]
  /** What has requested the names, such as `router web`, `certificates.names` or `certificates order`. */
  readonly wantedBy: readonly string[]
  readonly state: (typeof ORDER_STATES)[number]
  /** The ids of the certificates that cover some of `names` now, imported ones too. */
  readonly coveredBy: readonly string[]
  readonly challenge: Solver['type'] | null
  /** Null while a name has no certificate. */
  readonly renewAt: number | null
  /** Null unless the state is `waiting` or `failing`. */
  readonly nextAttemptAt: number | null
  /** Failed attempts in a row. */
  readonly failures: number
  readonly problem: OrderProblem | null
}

/** What a trial has shown about one name. */
export interface TrialResult {
  readonly name: string
  readonly challenge: Solver['type'] | null
  /** Whether a staging CA has validated the name too. Otherwise only the cluster's own dry run has checked it. */
  readonly isStaged: boolean
  /** Null if an order would probably succeed. */
  readonly problem: OrderProblem | null
}

/** The operations on orders that every node offers. Calls that write throw ConsensusError. */
export interface Ordering {
  /** Lists the wanted certificates by id; none while `certificates.email` is unset. It needs no leader and no external system. */
  orders(): Promise<readonly OrderStatus[]>
  /**
   * Adds names to the wanted names until `forget` is called, and cancels their backoff. Returns the orders that cover them.
   * @throws OrderingError if ordering is off, or a name cannot be ordered; nothing is written then
   */
  order(names: readonly string[], call: CallOptions): Promise<readonly OrderStatus[]>
  /**
   * Requests immediate renewals, subject to the CA's rate limits. Returns the affected orders.
   * @param names wanted names, or ids of orders or of the certificates that cover them
   * @throws OrderingError if ordering is off, or one of the names is not wanted; nothing is written then
   */
  renew(names: readonly string[], call: CallOptions): Promise<readonly OrderStatus[]>
  /** Undoes `order` for these names, and returns the names that had been requested. It also works while ordering is off. */
  forget(names: readonly string[], call: CallOptions): Promise<readonly string[]>
  /**
   * Tests whether these names could be ordered. The lease holder does a dry run for each name, and then a validation at the
   * staging CA if there is one. No certificate is issued, and no backoff changes. It may take minutes; a name that is not
   * finished when the signal aborts is reported with a problem.
   * @throws OrderingError if ordering is off
   */
  trial(names: readonly string[], signal: AbortSignal): Promise<readonly TrialResult[]>
}
