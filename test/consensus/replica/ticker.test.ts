import { mock } from 'node:test'
import t, { type Test } from 'tap'
import { Ticker } from '../../../consensus/replica/ticker.ts'

function setUp(t: Test, votes: boolean) {
  mock.timers.enable({ apis: ['setInterval'] })
  t.teardown(() => mock.timers.reset())
  const node = { votes, ticks: 0, now: 0 }
  const ticker = new Ticker(100, {
    clock: { now: () => node.now },
    tick: () => node.ticks++,
    mayAct: () => node.votes,
  })
  ticker.start()
  const pass = (ms: number): void => {
    node.now += ms
    mock.timers.tick(ms)
  }
  return { node, ticker, pass }
}

t.test('a node that does not vote has had every tick when an input arrives, and none before', async (t) => {
  const { node, ticker, pass } = setUp(t, false)
  pass(850)
  t.equal(node.ticks, 0)
  ticker.catchUp()
  t.equal(node.ticks, 8)
  pass(850)
  ticker.catchUp()
  t.equal(node.ticks, 17, 'the rest of a tick is kept')
  pass(2000)
  t.equal(node.ticks, 37, 'without inputs they still come')
})

t.test('a node that gets a vote has its ticks on time, and none after the stop', async (t) => {
  const { node, ticker, pass } = setUp(t, false)
  node.votes = true
  ticker.adapt()
  pass(100)
  ticker.catchUp()
  t.equal(node.ticks, 1)
  ticker.stop()
  node.votes = false
  ticker.adapt()
  pass(5000)
  ticker.catchUp()
  t.equal(node.ticks, 1)
})
