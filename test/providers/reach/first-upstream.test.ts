import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import { firstUpstream } from '../../../providers/reach/tunnels/first-upstream.ts'
import { FakeTimers } from '../../fake-timers.ts'

function race() {
  const clock = new FakeTimers()
  const dials = new Map()
  const aborted: string[] = []
  const dial = (copy: string, signal: AbortSignal) => {
    const { promise, resolve, reject } = Promise.withResolvers<never>()
    dials.set(copy, { signal, reject, accept: () => resolve({ abort: () => aborted.push(copy) } as never) })
    return promise
  }
  return {
    clock,
    dials,
    aborted,
    won: firstUpstream('a', ['b', 'c'], { dial, clock, patienceMs: 400, limitMs: 5000 }),
  }
}

t.test('a late copy can still win, and the lines of the others end', async (t) => {
  const { clock, dials, aborted, won } = race()
  clock.advance(399)
  t.same([...dials.keys()], ['a'])
  clock.advance(1)
  dials.get('a').accept()
  dials.get('b').accept()
  t.equal((await won).copy, 'a')
  await turn()
  t.same(aborted, ['b'])
  t.same(clock.pending(), [])
})

t.test('a refusal begins the next attempt at once, and the last one ends the race', async (t) => {
  const { dials, won } = race()
  for (const copy of ['a', 'b', 'c']) {
    dials.get(copy).reject(new Error('refused'))
    await turn()
  }
  t.equal(await won, null)
})

t.test('silence ends at the limit', async (t) => {
  const { clock, dials, won } = race()
  clock.advance(5000)
  t.equal(await won, null)
  t.same(
    [...dials.values()].map(({ signal }) => signal.aborted),
    [true, true, true],
  )
})
