import t from 'tap'
import type { Timers } from '../../runtime/clock.ts'
import { CoarseTimers } from '../../runtime/coarse-timers.ts'

/** Coarse timers over exact ones that only note what is armed. */
function setUp() {
  const armed = new Map<() => void, number>()
  const exact: Timers = {
    now: () => 10_100,
    after(delayMs, fire) {
      armed.set(fire, delayMs)
      return { cancel: () => armed.delete(fire) }
    },
  }
  return { armed, timers: new CoarseTimers(exact) }
}

t.test('timers that are due at about the same time share a wake-up', async (t) => {
  const { armed, timers } = setUp()
  const fired: number[] = []
  for (const ms of [700, 1000, 1100, 2000, 100]) timers.after(ms, () => fired.push(ms))
  t.same([...armed.values()], [901, 1901, 100], 'a short delay stays exact')
  const [first] = armed.keys()
  first?.()
  t.same(fired, [700, 1000, 1100])
})

t.test('the wake-up goes with its last timer, so that a process can end', async (t) => {
  const { armed, timers } = setUp()
  const fire = () => t.fail('it was cancelled')
  const [one, two] = [timers.after(1000, fire), timers.after(1000, fire)]
  one.cancel()
  one.cancel()
  t.equal(armed.size, 1)
  two.cancel()
  t.equal(armed.size, 0)
})

t.test('a timer that the one before it cancels does not fire', async (t) => {
  const { armed, timers } = setUp()
  let fired = 0
  timers.after(1000, () => second.cancel())
  const second = timers.after(1000, () => fired++)
  for (const wake of [...armed.keys()]) wake()
  t.equal(fired, 0)
})
