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

/** Adds a failure for each skip that is not allowed. */
export function withSkipsFailed(report: Report): Report {
  const { failed, skipped, failures } = report
  const added = skipped
    .filter((why) => !ALLOWED.includes(why))
    .map((why) => `not ok - skipped, which test/skips.ts does not allow: ${why}`)
  return { ...report, failed: failed + added.length, failures: [...failures, ...added] }
}
