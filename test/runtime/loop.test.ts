import { setImmediate as settle } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { fixedDelayLoop, fixedRateLoop, Loop } from '../../runtime/loop.ts'
import { FakeTimers } from '../fake-timers.ts'

/** A loop whose steps end when the test says so. Every timer of a loop is 1 ms longer than its pause. */
function driven(t: Test, make: (collaborators: ConstructorParameters<typeof Loop>[1]) => Loop) {
  const timers = new FakeTimers()
  const steps: (PromiseWithResolvers<number> & { signal: AbortSignal })[] = []
  const errors: unknown[] = []
  const watchers = new Set<() => void>()
  const loop = make({
    timers,
    step: (signal) => {
      const step = { ...Promise.withResolvers<number>(), signal }
      steps.push(step)
      return step.promise
    },
    failed: (error) => errors.push(error),
    watch: (wake) => {
      watchers.add(wake)
      return [() => watchers.delete(wake)]
    },
  })
  const end = async (result: number | Error): Promise<void> => {
    if (result instanceof Error) steps.at(-1)?.reject(result)
    else steps.at(-1)?.resolve(result)
    await settle()
  }
  const advance = async (ms: number): Promise<void> => {
    timers.advance(ms)
    await settle()
  }
  t.teardown(() => Promise.all([loop.stop(), end(0)]))
  return { loop, timers, steps, errors, watchers, end, advance }
}

const plain = (t: Test) => driven(t, (collaborators) => new Loop({ retryMs: 50 }, collaborators))

t.test('a step says when the next one is due', async (t) => {
  const { loop, steps, end, advance } = plain(t)
  loop.start()
  loop.start()
  await end(100)
  await advance(100)
  t.equal(steps.length, 1)
  await advance(1)
  t.equal(steps.length, 2)
})

t.test('wake ends a pause, and wakes during a step ask for one more step', async (t) => {
  const { loop, steps, timers, watchers, end } = plain(t)
  loop.start()
  loop.wake()
  loop.wake()
  await settle()
  t.equal(steps.length, 1, 'steps do not overlap')
  await end(100)
  await end(100)
  t.same([steps.length, timers.pending()], [2, [101]])
  for (const wake of watchers) wake()
  await settle()
  t.same([steps.length, timers.pending()], [3, []])
})

t.test('the first step can be delayed', async (t) => {
  const { loop, steps, advance } = plain(t)
  loop.start(100)
  await advance(100)
  t.equal(steps.length, 0)
  await advance(1)
  t.equal(steps.length, 1)
})

t.test('a failure is reported before the loop asks for the pause', async (t) => {
  const { loop, timers, errors, end } = driven(
    t,
    (collaborators) => new Loop({ retryMs: (): number => 50 * errors.length }, collaborators),
  )
  loop.start()
  const error = new Error('broken')
  await end(error)
  t.same([errors, timers.pending()], [[error], [51]])
})

t.test('stop aborts the step, waits for it and leaves nothing behind', async (t) => {
  const { loop, steps, timers, errors, watchers, end } = plain(t)
  loop.start()
  const stopped = loop.stop()
  await settle()
  t.same([steps[0]?.signal.aborted, loop.isRunning], [true, true])
  await end(new Error('aborted'))
  await stopped
  t.same([errors, timers.pending(), watchers.size, loop.isRunning], [[], [], 0, false])
  loop.start()
  t.equal(steps[1]?.signal.aborted, false, 'it can start again')
  await end(100)
  await loop.stop()
  t.same(timers.pending(), [])
})

for (const [name, make, timersMs] of [
  ['a fixed delay counts from the end of a step', fixedDelayLoop, [101, 101, 101]],
  ['a fixed rate counts from its beginning, and skips what it missed', fixedRateLoop, [71, 51, 91]],
] as const) {
  t.test(name, async (t) => {
    const { loop, timers, end, advance } = driven(t, (collaborators) => make(100, collaborators as never))
    loop.start()
    const armed = []
    for (const [tookMs, result] of [
      [30, 0],
      [250, 0],
      [10, new Error('broken')],
    ] as const) {
      await advance(tookMs)
      await end(result)
      armed.push(...timers.pending())
      await advance(timers.pending()[0] ?? 0)
    }
    t.same(armed, timersMs)
  })
}
