import { mock } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import type { Test } from 'tap'
import { Gatherer } from '../../../consensus/replica/gatherer.ts'
import { t } from '../../world/tap.ts'

function scene(t: Test) {
  mock.timers.reset()
  mock.timers.enable({ apis: ['setTimeout'] })
  t.teardown(() => mock.timers.reset())
  let now = 0
  let releases = 0
  const gatherer = new Gatherer({ now: () => now }, () => releases++)
  const add = (count: number, underWay = 0, bytes = 100): number => {
    for (let i = 0; i < count; i++) gatherer.add(bytes, underWay)
    return releases
  }
  return {
    gatherer,
    /** Both answer how often the present batch was released. */
    add,
    async pass(ms: number): Promise<number> {
      now += ms
      mock.timers.tick(ms)
      await turn()
      return releases
    },
    /** The batch leaves and is answered. */
    finish(): void {
      gatherer.taken()
      releases = 0
      gatherer.answered()
    },
  }
}

t.test('fewer than eight clients never wait', async (t) => {
  const { add, finish } = scene(t)
  for (const clients of [1, 1, 7, 7, 1]) {
    t.equal(add(1, clients), 1)
    t.equal(add(clients - 1), 1, 'and a batch is released once')
    finish()
  }
})

t.test('writes wait for the answers to many others, but only 5 ms', async (t) => {
  const { add, pass } = scene(t)
  t.same([add(3, 8), await pass(4), await pass(1)], [0, 0, 1])
})

t.test('a full batch waits for nothing', async (t) => {
  const many = scene(t)
  t.same([many.add(127, 64), many.add(1, 64)], [0, 1])
  t.equal(scene(t).add(1, 64, 64 * 1024), 1)
})

t.test('those that were held wait for the clients that were answered', async (t) => {
  const { gatherer, add, pass, finish } = scene(t)
  add(24)
  gatherer.taken()
  add(40, 24)
  gatherer.answered()
  t.same([add(23), add(1), await pass(5)], [1, 2, 2])
  finish()
  t.same([add(60), await pass(1), await pass(1)], [0, 0, 1], 'but only 2 ms')
  finish()
  await pass(5)
  t.equal(add(1), 1, 'and not if they were answered long ago')
})

t.test('lingering pauses when the clients keep not coming back', async (t) => {
  const { add, pass, finish } = scene(t)
  const lingered: number[] = []
  for (let batch = 0; batch < 40; batch++) {
    if (add(100 - batch) === 0) lingered.push(batch)
    await pass(2)
    finish()
  }
  t.same(lingered, [1, 2, 3, 35, 36, 37])
})
