import t from 'tap'
import { systemClock, type Timers } from '../../runtime/clock.ts'
import { pause, within } from '../../runtime/wait.ts'

t.test('a pause ends with its signal, without an error', async (t) => {
  const stop = new AbortController()
  const paused = pause(3_600_000, stop.signal)
  stop.abort()
  await t.resolves(paused)
})

t.test('work that ends in time leaves no timer behind', async (t) => {
  let cancelled = 0
  const timers: Timers = { now: () => 0, after: () => ({ cancel: () => cancelled++ }) }
  t.equal(await within(timers, 5, Promise.resolve('done'), () => 'late'), 'done')
  await t.rejects(
    within(timers, 5, Promise.reject(new Error('broken')), () => 'late'),
    { message: 'broken' },
  )
  t.equal(cancelled, 2)
})

t.test('late work gives way to the other result', async (t) => {
  t.equal(await within(systemClock, 1, new Promise<string>(() => {}), () => 'late'), 'late')
})
