import type { Report } from './report.ts'

/** The reasons for which CI may skip a test. A missing program is none of them, because `.ci/run` can install it. */
const ALLOWED = [
  // These are traits of the machine.
  'needs ::1',
  'needs ext4',
  'this machine has a public address',
  // The case does not exist with this engine.
  'this etcd tells it in its status',
  'on etcd a wiped host finds its cluster again',
]

/** Adds a failure for each skip that is not allowed, and for a file that has run no test at all. */
export function withSkipsFailed(report: Report): Report {
  const { passed, failed, skipped, failures, seconds } = report
  const added = skipped
    .filter((why) => !ALLOWED.includes(why))
    .map((why) => `not ok - skipped, which test/skips.ts does not allow: ${why}`)
  // A test that only waits for something has no assertion, but it has a time.
  if (passed + failed + skipped.length === 0 && seconds === 0) added.push('not ok - the file has run no test')
  return { ...report, failed: failed + added.length, failures: [...failures, ...added] }
}
