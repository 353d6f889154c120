import { setImmediate as turn } from 'node:timers/promises'
import type { Test } from 'tap'
import { type HeldLease, type LeaseInfo, whileHeld } from '../../../consensus/client.ts'
import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'

/** A lease that the test moves, and tasks that end when the test says so. */
function scene(t: Test, options: { survivesLapse?: boolean; retryMs?: number } = {}) {
  let info: LeaseInfo = { name: 'work', holder: 'n1', session: 's', fencingToken: 1, heldBySelf: true }
  const listeners = new Set<() => void>()
  const runs: ({ lease: HeldLease; signal: AbortSignal } & PromiseWithResolvers<void>)[] = []
  const warnings: unknown[] = []
  const onChange = (listener: () => void) => {
    listeners.add(listener)
    return () => void listeners.delete(listener)
  }
  const task = (lease: HeldLease, signal: AbortSignal) => {
    runs.push({ lease, signal, ...Promise.withResolvers<void>() })
    return runs[runs.length - 1].promise
  }
  const log = { warn: (fields: unknown) => void warnings.push(fields) }
  const work = whileHeld({ list: () => [info], onChange }, 'work', task, { log, ...options })
  void work.start()
  t.teardown(() => {
    for (const run of runs) run.resolve()
    return work.stop()
  })
  const change = (fields: Partial<LeaseInfo>) => {
    info = { ...info, ...fields }
    for (const listener of listeners) listener()
    return turn()
  }
  const states = () =>
    runs.map(({ lease, signal }) => [lease.fencingToken, lease.holds(), signal.aborted].join(' '))
  return { work, runs, warnings, listeners, change, states }
}

t.test('the next task waits for one that is slow to end, and gets the newest token', async (t) => {
  const { runs, change, states, warnings } = scene(t)
  await change({ fencingToken: 2 })
  await change({ fencingToken: 3 })
  t.strictSame(states(), ['1 false true'])
  runs[0].reject(runs[0].signal.reason)
  await turn()
  t.strictSame([states(), warnings], [['1 false true', '3 true false'], []])
})

t.test('a lapse ends the task for good, and a renewal starts another', async (t) => {
  const { runs, change, states } = scene(t)
  runs[0].resolve()
  await change({})
  t.strictSame(states(), ['1 true false'], 'one that has returned is not repeated')
  await change({ heldBySelf: false })
  t.strictSame(states(), ['1 false true'])
  await change({ heldBySelf: true })
  t.strictSame(states(), ['1 false true', '1 true false'])
})

t.test('with survivesLapse only another holder ends the task', async (t) => {
  const { change, states } = scene(t, { survivesLapse: true })
  await change({ heldBySelf: false })
  t.strictSame(states(), ['1 false false'])
  await change({ heldBySelf: true })
  t.strictSame(states(), ['1 true false'])
  await change({ holder: 'n2', fencingToken: 2, heldBySelf: false })
  t.strictSame(states(), ['1 false true'])
})

t.test('a task that throws is logged and starts again', async (t) => {
  const { runs, warnings, states } = scene(t, { retryMs: 10 })
  runs[0].reject(new Error('broken'))
  await until(() => runs.length === 2)
  t.match(warnings, [{ lease: 'work', err: { message: 'broken' } }])
  t.strictSame(states(), ['1 false true', '1 true false'])
})

t.test('stop aborts the task and waits for it', async (t) => {
  const { work, runs, states, listeners } = scene(t)
  const stopping = work.stop()
  t.equal(await Promise.race([stopping, turn('waits')]), 'waits')
  runs[0].resolve()
  await stopping
  t.strictSame([states(), listeners.size], [['1 false true'], 0])
})
