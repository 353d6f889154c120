import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'
import { localCluster } from '../local-cluster.ts'

t.test('without a quorum no command names the holder of a lease', async (t) => {
  const webhook = { zone: 'example.com', url: 'http://127.0.0.1:1/' }
  const { n1, n2, n3 } = await localCluster(t, ['n1', 'n2', 'n3'], { providers: { dns_webhook: webhook } })
  const shows = (pattern: RegExp, ...command: string[]) =>
    until(async () => pattern.test((await n1.run(...command)).out), { why: () => n1.run(...command) })
  await shows(/dns_writer +n\d/, 'leases')
  await shows(/example\.com +\S+ +n\d/, 'dns', 'status')
  t.notMatch((await n1.run('leases', '--json')).out, /stale|idle/)
  await Promise.all([n2.stop(), n3.stop()])
  await shows(/dns_writer +unknown/, 'leases')
  await shows(/example\.com +\S+ +unknown/, 'dns', 'status')
  const { out } = await n1.run('status')
  t.match(out, /^n1 .* unknown$/m)
  t.notMatch(out, /dns_writer|lb_leader/)
})

t.test('with neither zone nor address the leases are idle', async (t) => {
  const { n1 } = await localCluster(t, ['n1'])
  t.match(JSON.parse((await n1.run('leases', '--json')).out), [
    { name: 'dns_writer', idle: true },
    { name: 'lb_leader', idle: true },
  ])
})
