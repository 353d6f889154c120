import t from 'tap'
import { EventLoopDelay } from '../../../discovery/membership/event-loop-delay.ts'
import { until } from '../../until.ts'

t.test('stalls that begin on an idle node are reported, also those between two reports', async (t) => {
  let longestMs = 0
  const stall = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300)
  let next = setTimeout(stall, 100)
  const delay = new EventLoopDelay((delayMs) => {
    longestMs = Math.max(longestMs, delayMs)
    next = setTimeout(stall, 100)
  })
  t.teardown(() => {
    delay.stop()
    clearTimeout(next)
  })
  t.ok(await until(() => longestMs >= 250, { why: 'the stall is reported' }))
})
