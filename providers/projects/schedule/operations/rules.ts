/* The contract between `advance.ts` and the kinds of operation. `model/operation.ts` describes the steps. */

import type { ChangeOutcome, Move, Project } from '../../model/project.ts'
import type { MoveReport } from '../../model/report.ts'
import type { SchedulerView } from '../cluster.ts'

/** An operation as the scheduler sees it in one round. `move` is `project.move`. */
export interface Operation {
  readonly project: Project
  readonly move: Move
  readonly cluster: SchedulerView
}

/** Why an operation ends before its switch. */
export interface Abort {
  readonly result: Exclude<ChangeOutcome['result'], 'done'>
  readonly reason: string
}

/** What distinguishes one kind of operation. No function does I/O, and all but `undo` are called only before the switch. */
export interface Rules {
  /** Returns the hosts that must be alive in the present step. The operation fails if one of them stays away. */
  hosts(operation: Operation): readonly string[]
  /** Tells whether the operation waits a minute for a lost host. Otherwise it fails at once, which frees the standby to take over. */
  isPatient(operation: Operation): boolean
  /** Returns the hosts whose report `ready` the present step waits for: that they have prepared, or stopped. Their failure fails it. */
  awaited(operation: Operation): readonly string[]
  /** Returns why the operation must not switch even if its data are complete; null if it may. */
  whyObsolete?(operation: Operation): Abort | null
  /** Returns a further reason for which the operation fails; null if there is none. */
  obstacle?(operation: Operation): string | null
  /** Tells whether the source may stop, once the target has reported `checked`. The default is true. */
  mayStop?(operation: Operation): boolean
  /** The last step before the switch, and the function that returns the record in the step `starting`. */
  readonly switch:
    | { readonly after: 'copying'; apply(operation: Operation, report: MoveReport): Project }
    | { readonly after: 'stopping'; apply(operation: Operation): Project }
  /** Returns the record without the operation and without what it has added, and with its outcome. */
  aborted(project: Project, move: Move, abort: Abort, nowMs: number): Project
  /** How the project goes back if it does not start after the switch; null if it stays on the target. */
  readonly undo: Undo | null
}

/** How one kind of operation is undone. */
export interface Undo {
  /** The data from before come back. Otherwise the project takes its present data back to the source. */
  readonly restoresData: boolean
  /** Returns a further reason for which the operation cannot be undone now; null if there is none. */
  obstacle?(failed: Operation): string | null
  /**
   * Returns the record in which the return has begun.
   * @param ended the record without the failed operation
   * @param back the return, from the target to the source, in the step `preparing`
   */
  begin(ended: Project, back: Move, failed: Operation): Project
}
