import type { CallOptions } from '../../../consensus/client.ts'
import type { Solver } from './solver.ts'

/** Why a certificate is not there. `code` is that of its finding. */
export interface OrderProblem {
  readonly code: string
  readonly message: string
  /** Why the other type of challenge did not work either. */
  readonly also?: OrderProblem
}

/**
 * `valid`: nothing is due. `waiting`: it is due, and its turn has not come. `ordering`: an attempt is under way. `failing`: the last
 * attempt failed, or the CA holds it back. `refused`: the cluster will not ask for it, and `problem` says why.
 */
export const ORDER_STATES = ['valid', 'waiting', 'ordering', 'failing', 'refused'] as const

/** One certificate that the cluster wants. Times are milliseconds since the epoch. */
export interface OrderStatus {
  /** The id that the certificate has once the cluster has ordered it. That is its name: each name gets one of its own. */
  readonly id: string
  /** The wanted names that it is for. A wildcard may stand for many. */
  readonly names: readonly string[]
  /** Such as `router web`, `certificates.names` or `certificates order`. */
  readonly wantedBy: readonly string[]
  readonly state: (typeof ORDER_STATES)[number]
  /** The ids of the certificates that cover some of `names` now, imported ones too. */
  readonly coveredBy: readonly string[]
  readonly challenge: Solver['type'] | null
  /** Null while a name has no certificate. */
  readonly renewAt: number | null
  /** Null unless it is `waiting` or `failing`. */
  readonly nextAttemptAt: number | null
  /** Failed attempts in a row. */
  readonly failures: number
  readonly problem: OrderProblem | null
}

/** What a trial has shown about one name. */
export interface TrialResult {
  readonly name: string
  readonly challenge: Solver['type'] | null
  /** Whether a staging CA has validated the name too. Otherwise only the cluster has looked at its own answer. */
  readonly isStaged: boolean
  /** Null if an order would probably succeed. */
  readonly problem: OrderProblem | null
}

/** What every node can tell and ask about ordering. Calls that write throw ConsensusError. */
export interface Ordering {
  /** Sorted by id. Empty while `certificates.email` is unset. It needs no leader and asks no outside system. */
  orders(): Promise<readonly OrderStatus[]>
  /**
   * Wants these names until `forget`, and cuts their backoff short. Answers the orders that stand for them.
   * @throws OrderingError if ordering is off, or a name cannot be ordered; nothing is written then
   */
  order(names: readonly string[], call: CallOptions): Promise<readonly OrderStatus[]>
  /**
   * Asks for new certificates now, as far as the CA allows. Answers the orders that this concerns.
   * @param names wanted names, or ids of orders or of the certificates that cover them
   * @throws OrderingError if ordering is off, or nothing wants one of them; nothing is written then
   */
  renew(names: readonly string[], call: CallOptions): Promise<readonly OrderStatus[]>
  /** Takes back `order` for these names. Answers those of them that had been asked for. It also works while ordering is off. */
  forget(names: readonly string[], call: CallOptions): Promise<readonly string[]>
  /**
   * Has the holder of the lease answer a made-up challenge for each name, and then one of the staging CA if there is one. No
   * certificate is issued, and no backoff changes. It may take minutes. A name that is not done when the signal aborts gets a problem.
   * @throws OrderingError if ordering is off
   */
  trial(names: readonly string[], signal: AbortSignal): Promise<readonly TrialResult[]>
}
