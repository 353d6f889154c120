import t from 'tap'
import { isQuiet } from '../../../providers/notify/incidents/quiet-hours.ts'
import { Bench, cause } from './fixtures.ts'

const web = cause('web')
const warning = (id: string) => cause(id, { severity: 'warn' })

t.test('what lasts is told once, and its end in the same thread, whoever sends', async (t) => {
  const bench = new Bench()
  await bench.run(300, [web])
  bench.replaceSender()
  await bench.run(300)
  await bench.run(9000, [])
  t.same(bench.heard(), ['30 Failure: web is down', '660 Resolved: web is down'])
  t.match(bench.attempts[1]?.body, {
    thread: bench.attempts[0]?.id,
    text: '12:00 UTC until 2026-07-01 12:10 UTC',
  })
  t.equal((await bench.context.store.read()).incidents.size, 0)
})

t.test('a short failure, a quick reboot and a muted code are not told', async (t) => {
  const bench = new Bench({ mute: 'two-hosts' })
  await bench.run(29, [web])
  await bench.run(59, [cause('n2', { code: 'host-failed' })])
  await bench.run(900, [cause('two', { code: 'two-hosts' })])
  t.same(bench.heard(), [])
})

t.test('a short delay does not turn the old view of another node into an alarm', async (t) => {
  const bench = new Bench({ after: '1s' })
  await bench.run(15, [cause('old', { lagMs: 20_000 })])
  await bench.run(100, [cause('real', { lagMs: 20_000 })])
  t.same(bench.heard(), ['35 Failure: real is down'])
})

t.test('a storm is one message, and what remains of it is named', async (t) => {
  const bench = new Bench()
  const all = Array.from({ length: 200 }, (_, i) => cause(`s${i}`))
  for (let i = 1; i <= 20; i++) await bench.run(1, all.slice(0, i * 10))
  await bench.run(80)
  await bench.run(100, all.slice(-1))
  await bench.run(100, [])
  t.same(bench.heard(), [
    '49 Failure: s0 is down (and 199 more)',
    '160 199 resolved, still wrong: s199 is down',
    '260 Resolved: s199 is down',
  ])
})

t.test(
  'a storm that comes and goes more slowly than the delays is still one message and one end',
  async (t) => {
    const bench = new Bench()
    const all = Array.from({ length: 200 }, (_, i) => cause(`s${i}`))
    for (let i = 1; i <= 10; i++) await bench.run(5, all.slice(0, i * 20))
    await bench.run(50)
    for (let i = 1; i <= 12; i++) await bench.run(30, all.slice(i * 20))
    t.same(bench.heard(), [
      '60 Failure: s0 is down (and 199 more)',
      '430 Resolved: s0 is down (and 199 more)',
    ])
  },
)

t.test('a steady trickle does not put the first message off for ever', async (t) => {
  const bench = new Bench()
  for (let i = 0; i < 7; i++) await bench.run(10, [...bench.causes, cause(`s${i}`)])
  t.same(bench.heard(), ['60 Failure: s0 is down (and 6 more)'])
})

t.test('what comes and goes is silent until it has stayed away', async (t) => {
  const bench = new Bench()
  for (let i = 0; i < 20; i++) await bench.run(100, i % 2 === 0 ? [web] : [])
  await bench.run(1000)
  t.same(
    bench.attempts.map(({ second }) => second),
    [30, 160, 230, 2500],
  )
  t.match(bench.attempts[2]?.body.text, 'comes and goes')
})

t.test('a warning that becomes a failure is told again, now also to who wants only failures', async (t) => {
  const bench = new Bench({ slack: { url_file: '/unread', severity: 'fail' } })
  for (const causes of [[warning('web')], [web], [warning('web')], []]) await bench.run(100, causes)
  t.same(bench.heard('slack'), ['130 Failure: web is down', '360 Resolved: web is down'])
  t.same(bench.heard(), ['30 Warning: web is down', ...bench.heard('slack')])
  t.equal(new Set(bench.attempts.map(({ body }) => body.thread)).size, 1)
})

t.test('what is silenced, hidden or out of sight neither begins nor ends', async (t) => {
  const bench = new Bench()
  bench.standing = 'silenced'
  await bench.run(100, [web])
  bench.standing = 'watched'
  await bench.run(100)
  bench.hidden = ['web']
  await bench.run(100, [])
  bench.hidden = []
  for (const standing of ['silenced', 'unseen', 'removed'] as const) {
    bench.standing = standing
    await bench.run(100)
  }
  t.same(bench.heard(), ['130 Failure: web is down', '560 Resolved: (removed, not repaired) web is down'])
})

t.test('in the quiet hours failures go out, and warnings become one summary', async (t) => {
  const bench = new Bench({
    quiet_hours: '13:30-15:00',
    time_zone: 'Europe/Berlin',
    webhook: { url_file: '/a', secret_file: '/b' },
  })
  await bench.run(100, [warning('a')])
  await bench.run(100, [warning('b')])
  bench.replaceSender()
  await bench.run(4000, [warning('b'), web])
  t.same(bench.heard(), ['230 Failure: web is down', '3600 2 notifications from the quiet hours'])
  t.match(bench.attempts.at(-1)?.body.text, '• Warning: b is down\n• Resolved: a is down')
  t.equal(bench.heard('webhook').length, 4)

  const deep = new Bench({ quiet_hours: '22:00-13:00', quiet_severity: 'fail' })
  await deep.run(4000, [web])
  t.same(deep.heard(), ['3600 Failure: web is down'])
})

t.test('quiet hours span midnight and follow summer time', async (t) => {
  const policy = { quietHours: '22:00-07:00', timeZone: 'Europe/Berlin' }
  const times = ['03-28T05:59', '03-28T20:59', '03-28T21:00', '03-28T23:00', '03-29T04:59', '03-29T05:00']
  t.same(
    times.map((time) => isQuiet(policy, Date.parse(`2026-${time}Z`))),
    [true, false, true, true, true, false],
  )
})

t.test('a warning that shared its message with a failure is told again when it becomes one', async (t) => {
  const bench = new Bench()
  await bench.run(100, [web, warning('db')])
  await bench.run(900, [web, cause('db')])
  t.same(bench.heard(), ['30 Failure: web is down (and 1 more)', '130 Failure: db is down'])
})

t.test('a new sender tells the end that the last one saw', async (t) => {
  const bench = new Bench()
  await bench.run(120, [cause('web')])
  await bench.run(50, [])
  bench.nowMs += 90_000
  bench.replaceSender()
  await bench.run(100)
  t.match(bench.attempts.at(-1)?.body, { type: 'resolved', text: /^From .*12:00.* until .*12:02/ })
})

t.test('an end that did not last is not the one that is told', async (t) => {
  const bench = new Bench()
  await bench.run(120, [cause('web')])
  await bench.run(30, [])
  await bench.run(150, [cause('web')])
  await bench.run(100, [])
  t.match(bench.attempts.at(-1)?.body, { type: 'resolved', text: / until .*12:05/ })
})
