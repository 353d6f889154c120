import t from 'tap'
import { RedisJudge } from '../../../providers/roles/redis/judge.ts'
import { FakeTimers } from '../../fake-timers.ts'

const WHO: Readonly<Record<string, 'self' | 'other'>> = { '10.0.0.1:6379': 'self', '10.0.0.2:6379': 'other' }

function judged(hasRival: boolean) {
  const timers = new FakeTimers()
  const judge = new RedisJudge({
    now: () => timers.now(),
    wake: () => {},
    mayHaveRival: () => hasRival,
    whoIs: (address) => WHO[address] ?? null,
  })
  const answer = (info: Record<string, string> = {}) =>
    judge.judge(new Map(Object.entries({ run_id: 'a', role: 'master', connected_slaves: '0', ...info })))
  const hello = (n: number, epoch: number) =>
    judge.hear(`10.0.0.9,26379,id,${epoch},db,10.0.0.${n},6379,${epoch}`)
  return { timers, judge, answer, hello }
}

t.test(
  'a master loses the role when a Sentinel names another copy, whatever slower Sentinels say',
  async (t) => {
    const { answer, hello, timers } = judged(false)
    t.match(answer(), { role: 'primary', alone: 'empty' })
    t.equal(answer({ db3: 'keys=2,expires=0' }).alone, 'used')
    hello(1, 0)
    t.same(answer(), { role: 'primary', words: 'primary: Redis is a master' })
    hello(2, 1)
    hello(1, 0)
    t.match(answer(), { role: null, words: /the Sentinels name 10.0.0.2:6379/ })
    timers.advance(60_000)
    t.equal(answer().role, null, 'their silence does not bring it back')
    hello(1, 0)
    t.equal(answer().role, 'primary', 'Sentinels that were set up anew do')
  },
)

t.test('an address of no known copy, and a garbled greeting, change nothing', async (t) => {
  const { answer, hello, judge } = judged(false)
  answer()
  for (const message of ['', 'a,b,c,d,e,10.0.0.2,6379', 'a,b,c,d,e,10.0.0.2,6379,x']) judge.hear(message)
  t.equal(answer().role, 'primary')
  hello(7, 3)
  t.equal(answer().role, 'primary')
})

t.test('a master that starts beside a primary waits for the Sentinels, but not for ever', async (t) => {
  const { answer, hello, timers } = judged(true)
  t.equal(answer().role, null)
  hello(1, 0)
  t.equal(answer().role, null, 'a Sentinel may not have heard of the failover yet')
  timers.advance(5000)
  t.equal(answer().role, 'primary')
  t.equal(answer({ run_id: 'b' }).role, null, 'a restart voids what was heard')
  timers.advance(5000)
  t.equal(answer({ run_id: 'b' }).role, 'primary')
})

t.test('a promotion counts at once, and ends if the Sentinels do not confirm it', async (t) => {
  const { answer, hello, timers } = judged(true)
  answer({ role: 'slave' })
  hello(2, 0)
  t.equal(answer().role, 'primary')
  timers.advance(5000)
  t.equal(answer().role, null)
})

t.test('a replica has its role once it has the data', async (t) => {
  const { answer } = judged(false)
  const roleOf = (info: Record<string, string>) =>
    answer({ role: 'slave', master_link_status: 'down', ...info }).role
  t.equal(roleOf({ master_link_down_since_seconds: '-1' }), null)
  t.equal(roleOf({ master_sync_in_progress: '1' }), null)
  t.equal(roleOf({ master_link_status: 'up', loading: '1' }), null)
  t.equal(roleOf({ master_link_status: 'up' }), 'replica')
  t.equal(roleOf({ master_link_down_since_seconds: '9' }), 'replica')
})
