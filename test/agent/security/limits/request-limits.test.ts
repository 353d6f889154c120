import { Registry } from 'prom-client'
import t from 'tap'
import { ANYBODY, type Caller, uniformCaller } from '../../../../agent/security/access/caller.ts'
import { RequestLimits } from '../../../../agent/security/limits/request-limits.ts'
import { Buckets } from '../../../../runtime/buckets.ts'

const APP = uniformCaller('token', 'app', false)
const OPERATOR = uniformCaller('token', 'operator', true)

function limited(requestsPerSecond: number | null, burst: number | null = null) {
  const clock = { ms: 0 }
  const limits = new RequestLimits(
    { requestsPerSecond, burst },
    { now: () => clock.ms, metrics: new Registry() },
  )
  const passed = (count: number, caller: Caller, from = '10.0.0.1') =>
    Array.from({ length: count }).filter(() => limits.take(caller, from) === 0).length
  return { clock, limits, passed }
}

t.test('a token has one burst and one rate wherever it comes from; others count by address', async (t) => {
  const { clock, limits, passed } = limited(2, 5)
  t.same([passed(9, APP), passed(9, APP, '10.0.0.2'), passed(9, OPERATOR)], [5, 0, 5])
  t.same([passed(9, ANYBODY), passed(9, ANYBODY, '10.0.0.2'), passed(9, ANYBODY, 'unix')], [5, 5, 9])
  t.equal(limits.take(APP, '10.0.0.1'), 500)
  clock.ms += 1000
  t.equal(passed(9, APP), 2, 'refused requests cost nothing')
  clock.ms += 60_000
  t.equal(passed(9, APP), 5)
  limits.configure({ requestsPerSecond: 0, burst: null })
  t.equal(passed(9, APP), 9)
})

t.test('the default lets 5,000 watchers of one token wake four times a second', async (t) => {
  const { clock, passed } = limited(null)
  let total = 0
  for (; clock.ms < 30_000; clock.ms += 250) total += passed(5000, APP)
  t.equal(total, 120 * 5000)
  t.same(
    [APP, OPERATOR, ANYBODY].map((caller) => passed(100_001, caller)),
    [100_000, 100_001, 100_001],
  )
})

t.test('failed logins wait longer and longer, for their address only', async (t) => {
  const { limits, passed } = limited(null)
  const waits = Array.from({ length: 200 }, () => limits.failLogin('10.0.0.1'))
  t.same(
    [99, 100, 101, 199].map((i) => waits[i]),
    [0, 100, 200, 2100],
  )
  t.same([limits.failLogin('10.0.0.2'), passed(1, APP)], [0, 1])
})

t.test('many addresses push out idle names but no busy one', async (t) => {
  const buckets = new Buckets({ perSecond: 1, burst: 1 })
  buckets.take('idle', 0)
  let passed = 0
  for (let i = 0; i < 30_000; i++) {
    buckets.take(`${i}`, 0)
    if (buckets.take('busy', 0) === 0) passed++
  }
  t.same([passed, buckets.take('idle', 0)], [1, 0])
})
