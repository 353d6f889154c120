import { setImmediate } from 'node:timers/promises'
import { guardFindings } from '../../../agent/features/docker/guard/part.ts'
import { FakeTimers } from '../../fake-timers.ts'
import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'
import { JobHost, settle } from '../docker/run-once/job-host.ts'

t.test('a silent guard stays while it is busy, and its successor gets twice the time', async (t) => {
  const [host, timers] = [await JobHost.start('n1'), new FakeTimers()]
  const lives: number[] = []
  let startedAtMs: number | null = null
  const guard = host.newGuard(timers, {
    start: async () => {
      timers.stall(30_000)
      startedAtMs = timers.now()
    },
    isBusy: async () => lives.length === 0 && timers.now() - Number(startedAtMs) < 30_000,
    remove: async () => void lives.push(timers.now() - Number(startedAtMs)),
  })
  t.teardown(() => guard.stop())
  await guard.start()
  guard.need('test', true)
  for (; lives.length < 2; await setImmediate()) timers.advance(250)
  t.same(lives, [36_000, 24_000])
  t.ok(guard.isLate)
  t.match(guardFindings('n1', guard.problem, true, guard.isLate), [{ remedy: /longer time limits/ }])
})

t.test('an agent that starts keeps the guard that it finds, although nothing needs one yet', async (t) => {
  const host = await JobHost.start('n1')
  const [first, second] = [host.newGuard(), host.newGuard()]
  t.teardown(() => Promise.all([first.stop(), second.stop()]))
  await first.start()
  first.need('test', true)
  await until(() => first.isAtWork, { why: 'the guard is at work' })

  await settle()
  host.local.events.length = 0
  await second.start()
  second.need('test', true)
  await until(() => second.isAtWork, { why: 'the next agent hears the guard' })
  t.strictSame(host.local.events, [])
})
