import type { DatabaseTarget } from '../driver.ts'
import type { ReplicateWish } from '../wish.ts'

/** What the agent of a copy reports about it. An absent text is "". */
export interface CopyObservation<State> {
  /** `HOST:PORT` at which the other copies reach it. */
  readonly address: string
  /** The same for its Sentinel. */
  readonly sentinelAddress: string
  /** It is a container with a loopback interface of its own. */
  readonly isBridged: boolean
  /** Its address leads to it on each host, even if it is one of loopback: it is a tunnel, or all nodes share one host. */
  readonly isOnEveryHost: boolean
  /** Whether its host is behind NAT. `hidden`: it is, and the address of the copy is the private one of that host. */
  readonly nat: 'none' | 'passed' | 'hidden'
  /** Its agent was allowed to give it the password of the service, and has done so. */
  readonly hasLogin: boolean
  /** Why the last step on it has failed, if that was a short while ago. */
  readonly failure: string
  readonly state: State
}

/** One instance of the service. */
export interface CopyName {
  /** `NODE/INSTANCE`. */
  readonly key: string
  readonly node: string
}

/** A copy that could be asked. */
export type ObservedCopy<State> = CopyName & CopyObservation<State>

/** A copy that could not be queried, or that has moved. `isAway`: its host or database does not answer, which other findings report. */
export interface UnobservedCopy extends CopyName {
  readonly why: string
  readonly isAway: boolean
  readonly hasMoved?: boolean
}

/** What the store knows about the set of a service. */
export interface SetRecord {
  readonly database: string
  /** `forming` is written before the first change to a database, and `formed` once a copy shows the set. */
  readonly stage: 'forming' | 'formed'
  /** The keys of the copies that it began with. The set is made on the first. */
  readonly founders: readonly string[]
  /** MongoDB's `replicaSetId`; else "". */
  readonly id: string
}

/** All that a plan is made from. */
export interface ReplicationInput<State> {
  readonly service: string
  readonly wish: ReplicateWish
  readonly record: SetRecord | null
  /** By key. */
  readonly copies: readonly ObservedCopy<State>[]
  readonly unseen: readonly UnobservedCopy[]
}

/** A write to the store, or an order that the agent of one copy carries out. */
export type ReplicationStep<Order> = { readonly words: string } & (
  | { readonly record: SetRecord }
  | { readonly copy: string; readonly order: Order }
)

/** Something that only an operator can solve. */
export interface ReplicationProblem {
  /** Key of the copy; null if it is about the whole service. */
  readonly copy: string | null
  readonly text: string
  /** The copy is a member whose address in the set no longer leads to it. */
  readonly hasMoved?: boolean
}

/** What is to be done. Only the first step is taken, and none while `waiting` is set; then the copies are asked again. */
export interface ReplicationPlan<Order> {
  readonly steps: readonly ReplicationStep<Order>[]
  readonly waiting: string | null
  readonly problems: readonly ReplicationProblem[]
}

/** How the agent of a copy reaches it. */
export interface CopyAccess {
  readonly service: string
  readonly main: DatabaseTarget
  /** Null for MongoDB. */
  readonly sentinel: DatabaseTarget | null
  /** Connections end when it aborts. */
  readonly signal: AbortSignal
}

/** What the agent of a copy does with one kind of database. Both promises may reject. */
export interface DatabaseOperator<State, Order> {
  observe(reach: CopyAccess): Promise<Pick<CopyObservation<State>, 'state' | 'hasLogin'>>
  /** The addresses under which the set knows the copy, and then its Sentinel; "" for none. */
  namesIn(state: State): readonly string[]
  /** Looks again first. @throws RoleError `ROL_REFUSED` if the order no longer fits */
  apply(reach: CopyAccess, order: Order): Promise<void>
}
