import { worst } from '../message.ts'
import type { Told } from '../outbox/records.ts'

/** A finding that no other one explains. */
export interface Cause extends Told {
  readonly remedy: string
  /** For how long it may still be found after it has ended. It is not told sooner than that. */
  readonly lagMs: number
  /** What suffers from it, one line each. */
  readonly effects: readonly string[]
}

/** What is wrong at one moment. */
export interface Situation {
  readonly causes: readonly Cause[]
  /** Ids of all findings, effects included. */
  readonly present: ReadonlySet<string>
  /**
   * How the subject of a finding stands. `silenced`: an operator works on it. `unseen`: nobody can tell whether it is well.
   * `removed`: it is no longer part of the cluster.
   */
  standing(finding: Told): 'watched' | 'silenced' | 'unseen' | 'removed'
}

/** Tells whether a finding is news to those who were told these: it is another one, or a warning that has become a failure. */
export function newsAfter(told: readonly Told[]): (finding: Told) => boolean {
  const byId = Map.groupBy(told, ({ id }) => id)
  return ({ id, severity }) => {
    const before = byId.get(id)
    return before === undefined || (severity === 'fail' && worst(before) === 'warn')
  }
}

/** Follows the findings for one sender. */
export interface AlertSource {
  /** Null until the first look is done. */
  situation(): Situation | null
  /** Begins to look, and returns the way to stop. */
  watch(listener: () => void): () => void
}
