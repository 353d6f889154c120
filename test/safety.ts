/**
 * Safety invariants: what no run may ever show, however slow the machine is. Two holders of a lease and a lost acknowledged
 * write are examples. Such a bug shows in few runs, so `npm test` lists a file that saw one apart from other failures.
 */
import type { Test } from 'tap'

/** Begins the name of an assertion that checks an invariant. */
export const SAFETY = 'safety: '
/** Begins a line of the output that reports a violation. */
export const VIOLATED = '# safety violated: '

/** The name for an assertion that checks an invariant. */
export function safety(invariant: string): string {
  return `${SAFETY}${invariant}`
}

/** Reports violations to `npm test`. They do not go through tap, which drops assertions once a test has timed out. */
export function reportViolations(violations: Iterable<string>): void {
  for (const violation of new Set(violations)) {
    process.stdout.write(`${VIOLATED}${violation.replaceAll('\n', '\n# ')}\n`)
  }
}

/** Reports what an observer has collected when the test ends, also if it ends before its assertions. */
export function reportAtEnd(
  t: Pick<Test, 'teardown'>,
  invariant: string,
  violations: () => Iterable<string>,
): void {
  t.teardown(() => reportViolations([...violations()].map((violation) => `${invariant}: ${violation}`)))
}
