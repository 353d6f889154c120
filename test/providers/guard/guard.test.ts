import t from 'tap'
import { until } from '../../until.ts'
import { GuardedHost } from './guarded-host.ts'

t.test('an agent that starts keeps the guard that it finds, although nothing needs one yet', async (t) => {
  const host = new GuardedHost()
  const [first, second] = [host.newGuard(), host.newGuard()]
  t.teardown(async () => {
    await Promise.all([first.stop(), second.stop()])
    await host.close()
  })
  await first.start()
  first.need('test', true)
  await until(() => first.isAtWork, { why: 'the guard is at work' })

  const removals = t.capture(host, 'killGuard', host.killGuard)
  await second.start()
  second.need('test', true)
  await until(() => second.isAtWork, { why: 'the next agent hears the guard' })
  t.equal(removals().length, 0)
})
