import t from 'tap'
import { LinkKeeper } from '../../../providers/networks/link-keeper.ts'
import { FakeTimers } from '../../fake-timers.ts'
import { FakeEngine } from '../helpers/fake-engine.ts'

const NETWORK = { name: 'back', subnet: '10.200.0.0/22', slice: 1, isInternal: false }

/** Keeps a link that answers `bootMs` after its start, which takes the engine 25 s. Returns how many containers that needed. */
async function containersFor(bootMs: number, cpuTime = () => 0): Promise<number> {
  const [engine, clock] = [new FakeEngine(), new FakeTimers()]
  let answersAtMs = Number.POSITIVE_INFINITY
  engine.cpuTime = cpuTime
  engine.before = (call) => {
    if (!call.startsWith('start')) return
    clock.advance(25_000)
    answersAtMs = clock.now() + bootMs
  }
  const linkOf = () => ({
    folder: import.meta.dirname,
    listen() {},
    channel: { isResponsive: clock.now() >= answersAtMs },
  })
  const keeper = new LinkKeeper(engine, { linkOf } as never, clock)
  for (; !keeper.isUp(NETWORK) && clock.now() < 600_000; clock.advance(2000))
    await keeper.keep(NETWORK, new AbortController().signal)
  return engine.definitions.length
}

t.test('a slow link comes up', async (t) => {
  let used = 0
  t.same(
    await Promise.all([
      containersFor(11_000),
      containersFor(70_000),
      containersFor(30_000, () => ++used * 5e8),
      containersFor(30_000, () => 5e8),
    ]),
    [1, 3, 1, 2],
    'its time counts from its start, doubles after each miss, and is renewed only while it computes',
  )
})
