/* Plays sequences of the data model tester as tests. */

import t from 'tap'
import { RULES } from '../../../data-model/oracle.ts'
import type { Sequence } from '../../../data-model/run.ts'
import { formatSequence } from '../../../data-model/sequence.ts'
import { playSimulated } from '../../../data-model/simulation.ts'

const OPTIONS = { rules: RULES, keepsGoing: false, isTimeUp: () => false, tell() {}, log() {} }

/** Adds a test in which these sequences share a cluster, and break no rule. */
export function testSequences(name: string, sequences: readonly Sequence[], hosts = 3): void {
  t.test(name, async (t) => {
    for (const { name, operations, failures, error } of await playSimulated(sequences, hosts, OPTIONS)) {
      for (const { violations, steps } of failures)
        for (const { rule, kind, text } of violations)
          t.fail(`${name} breaks rule ${rule} (${kind}): ${text}`, { replay: formatSequence(steps) })
      t.ok(error === undefined && operations.length > 0, `${name} is played to its end`, { error })
    }
  })
}
