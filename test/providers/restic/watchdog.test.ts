import t from 'tap'
import { TargetWatchdog } from '../../../providers/restic/watchdog.ts'

const STARTED = { readBytes: 5000, writtenBytes: 0, ticks: 50, steps: 0 }

/** Returns the second at which the watchdog gives up; null if it waits for ten minutes. */
function givesUpAt(isUrgent: boolean, usageAt: (second: number) => object, complaint = ''): number | null {
  let second = 0
  const watchdog = new TargetWatchdog(isUrgent, { now: () => second * 1000 })
  for (; second < 600; second++) {
    watchdog.noteUsage({ ...STARTED, ...usageAt(second) })
    watchdog.noteComplaint(complaint)
    if (watchdog.signal.aborted) return second
  }
  return null
}

t.test('silence ends a run, later if it has done much and no application waits', async (t) => {
  t.equal(
    givesUpAt(false, (second) => ({ writtenBytes: 300 * second })),
    22,
  )
  t.equal(
    givesUpAt(false, () => ({ readBytes: 1e9 })),
    120,
  )
  t.equal(
    givesUpAt(true, () => ({ readBytes: 1e9 })),
    22,
  )
})

t.test('slow progress is waited for, but not a request that keeps failing', async (t) => {
  t.equal(
    givesUpAt(true, (steps) => ({ steps })),
    null,
  )
  t.equal(
    givesUpAt(true, (second) => ({ readBytes: 300 * second })),
    null,
  )
  const retry = 'Save(<data/12ab>) returned error, retrying after 1s: 500 Internal Server Error'
  t.equal(
    givesUpAt(true, (steps) => ({ steps }), retry),
    12,
  )
})
