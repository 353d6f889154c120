import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { atOnce, begin, inTurns, ownTurn, SharedSteps, type Steps, visiting } from '../../runtime/steps.ts'

const idle = (steps: number): Steps<void> => visiting(Array(steps), () => {}, 1)

t.test('a short computation has no pause, and a long one has', async (t) => {
  t.equal(await Promise.race([inTurns(idle(10)), 'paused']), undefined)
  t.equal(await Promise.race([inTurns(idle(100)), 'paused']), 'paused')
})

t.test('the event loop turns between the turns of two callers', async (t) => {
  await ownTurn()
  const order: string[] = []
  const first = ownTurn().then(() => {
    order.push('first')
    setTimeout(() => order.push('timer'))
    // The timer is due when this turn ends.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3)
  })
  await Promise.all([first, ownTurn().then(() => order.push('second'))])
  await nextTurn()
  t.same(order, ['first', 'timer', 'second'])
})

t.test('who joins a shared run ends it, and then gets one that began after the call', (t) => {
  const state = { input: 1, outputs: [] as number[] }
  const shared = new SharedSteps(function* () {
    const { input } = state
    yield* idle(100)
    if (input === 3) throw new Error('three')
    state.outputs.push(input)
  })
  const first = shared.run()
  begin(first)
  state.input = 2
  atOnce(shared.run())
  atOnce(first)
  t.same(state.outputs, [1, 2])
  state.input = 3
  t.throws(() => atOnce(shared.run()), /three/)
  state.input = 4
  atOnce(shared.run())
  t.same(state.outputs, [1, 2, 4])
  t.end()
})
