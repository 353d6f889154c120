import { mock } from 'node:test'
import t from 'tap'
import { RequestLimits } from '../../../../providers/docker/engine/request-limits.ts'

/** Returns after how many seconds each of four requests in a row is given up. */
function secondsOf(host: { isOverloaded: boolean; answersOthers: boolean }): number[] {
  using timers = mock.timers
  timers.enable({ apis: ['setInterval', 'Date'] })
  const limits: RequestLimits = new RequestLimits({
    isOverloaded: () => host.isOverloaded,
    probe: () => host.answersOthers && limits.noteAnswer(),
    clock: Date,
  })
  return Array.from({ length: 4 }, () => {
    const { signal, cancel } = limits.begin(10_000)
    let seconds = 0
    for (; !signal.aborted; seconds++) timers.tick(1000)
    cancel()
    return seconds
  })
}

t.test('the limits of requests grow only on an overloaded host', async (t) => {
  t.same(secondsOf({ isOverloaded: false, answersOthers: true }), [10, 10, 10, 10])
  t.same(secondsOf({ isOverloaded: true, answersOthers: true }), [80, 80, 80, 80], 'a slow engine')
  t.same(secondsOf({ isOverloaded: true, answersOthers: false }), [10, 20, 40, 80], 'a silent engine')
})
