import t from 'tap'
import { KeepAlive, KeepAlives } from '../../../discovery/mesh/channels/keep-alive.ts'
import { LineLimiter } from '../../../discovery/mesh/line-limiter.ts'

t.test('a silent stream is asked once per interval and dead after three unanswered questions', async (t) => {
  const keepAlive = new KeepAlive({ intervalMs: 100, unansweredMax: 3 }, 0)
  t.equal(keepAlive.check(99), 'nothing')
  t.equal(keepAlive.check(100), 'ping')
  t.equal(keepAlive.check(150), 'nothing')
  t.equal(keepAlive.check(200), 'ping')
  t.equal(keepAlive.check(300), 'ping')
  t.equal(keepAlive.check(399), 'nothing')
  t.equal(keepAlive.check(400), 'dead')
})

t.test('with many peers the first question comes later, and the others as soon as ever', async (t) => {
  const askedAt = (peers: number): number[] => {
    const keepAlive = new KeepAlives(
      100,
      () => 0,
      () => peers,
    ).of({})
    return Array.from({ length: 100 }, (_, i) => i * 10).filter((now) => keepAlive.check(now) === 'ping')
  }
  t.same(askedAt(8), [100, 200, 300])
  t.same(askedAt(24), [300, 400, 500])
  t.same(askedAt(99), [400, 500, 600])
})

t.test('one sign of life forgives all silence', async (t) => {
  const keepAlive = new KeepAlive({ intervalMs: 100, unansweredMax: 1 }, 0)
  t.equal(keepAlive.check(100), 'ping')
  keepAlive.heard(150)
  t.equal(keepAlive.check(249), 'nothing')
  t.equal(keepAlive.check(250), 'ping')
})

t.test('a process that was stopped for an hour asks before it gives up', async (t) => {
  const keepAlive = new KeepAlive({ intervalMs: 100, unansweredMax: 3 }, 0)
  t.equal(keepAlive.check(3_600_000), 'ping')
})

t.test('a line passes once per interval and key, and in an interval so many keys do', async (t) => {
  let now = 0
  const lines = new LineLimiter({ intervalMs: 60_000, keysMax: 2 }, { now: () => now })
  t.same([lines.allow('a'), lines.allow('a'), lines.allow('b')], [true, false, true])
  now = 59_999
  t.notOk(lines.allow('a'))
  t.notOk(lines.allow('c'), 'one too many')
  now = 60_000
  t.ok(lines.allow('a'))
  t.ok(lines.allow('c'), 'takes the place of b')
  t.notOk(lines.allow('a'))
})
