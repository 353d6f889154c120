import type { WhatIfAnswer } from '../../../../agent/features/what-if/answers.ts'
import { ZONE } from '../../../providers/public-dns/servers/test-zone.ts'
import { startWebhook } from '../../../providers/public-dns/servers/webhook.ts'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'
import { runInProcess } from '../../cli/run.ts'
import { localCluster } from '../../local-cluster.ts'

t.test('what-if on three agents', async (t) => {
  const { n1, n2, n3 } = await localCluster(t, ['n1', 'n2', 'n3'], { node: { meta: { zone: 'a' } } })
  const endsWith = (code: number, ...args: string[]) =>
    until(async () => (await n1.run('what-if', ...args)).code === code, {
      why: () => [n1.run('what-if', ...args)],
    })
  await endsWith(0)
  t.match(
    (await n1.run('what-if', 'n2')).out,
    /^If n2 fails, nothing stays down.\n +holds +quorum +2 of 3 voters left\n.*\n\nNot set up: floating address, public DNS, Traefik, certificates, certificate renewal.\n\nOnly n2 has:\n +optional +one of 3 votes/,
  )
  t.match(await n1.run('what-if', 'zone=a'), {
    code: 1,
    out: /^If zone=a \(n1, n2 and n3\) fails, 2 things stay down/,
  })
  t.match(await n1.run('what-if', 'zone=b'), {
    code: 1,
    err: /no host is in the zone "b"; the hosts are in a/,
  })
  t.match(await n1.run('what-if', 'n9'), { code: 1, err: /there is no host "n9"/ })
  for (const wrong of ['', 'zone=', 'rack=1']) t.equal((await n1.run('what-if', wrong)).code, 64)

  await n1.put('/v1/agent/service/register', { Name: 'db', Tags: ['replica'] })
  await n3.put('/v1/agent/service/register', { Name: 'db', Tags: ['primary'] })
  await endsWith(2)
  await n2.put('/v1/agent/service/register', { Name: 'printer' })
  await endsWith(1, '--json')
  const { scenarios }: WhatIfAnswer = JSON.parse((await n1.run('what-if', '--json')).out)
  t.same(
    scenarios.map(({ verdict }) => verdict),
    ['survives', 'down', 'unknown'],
  )
  t.match(
    (await n1.run('what-if')).out,
    /If n2 fails, 1 thing stays down.\n +down +service printer .*\n +fix: .*\n\nIf n3/,
  )

  await n3.stop()
  await endsWith(1, 'n1')
  t.match(
    (await n1.run('what-if', 'n1')).out,
    /^Down already.*: n3.*down +quorum +1 of 3 .*fix: bring n3 back/s,
  )
  t.match(await n1.run('what-if', 'n3'), {
    code: 1,
    err: /n3 is down already/,
    out: /unknown +n3 does not answer.*forget n3`\n$/s,
  })

  await n2.stop()
  await until(async () => (await n1.run('what-if')).err.includes('this node has no leader'))
  t.match(await n1.run('what-if'), { code: 1, out: /n2 and n3.*If n1 fails/s })
})

t.test('the commands lead from the only voter to its successor', async (t) => {
  const { n1, n2 } = await localCluster(t, ['n1', 'n2'], ({ cluster }) => ({
    cluster: { ...cluster, bootstrap_expect: undefined },
  }))
  const shows = (expected: RegExp) =>
    until(async () => expected.test((await n2.run('what-if', 'n1')).out), {
      within: 30_000,
      why: () => [n2.run('what-if', 'n1')],
    })
  await shows(/needed +the only vote.*Next.*`sudo constellation drain n1/s)
  await n1.put('/v1/agent/service/register', { Name: 'printer' })
  await shows(/needed +the service "printer"/)
  t.match(await n2.run('drain', 'n1'), { code: 0, err: /needed +the service "printer".*what-if n1`\n$/s })
  t.match((await n2.run('status')).out, /^drained +n\d; `sudo constellation what-if n\d`/m)
  await n1.put('/v1/agent/service/deregister/printer', {})
  await shows(/Nothing that the cluster manages is left.*disable --now.*forget n\d`\n$/s)
})

t.test(
  'a token that may not read everything is refused, or told that the answer covers only its projects',
  async (t) => {
    const { n1 } = await localCluster(t, ['n1'])
    const { secret } = JSON.parse((await n1.run('access', 'enable', '--json')).out)
    let count = 0
    const withRules = async (rules: readonly string[]) => {
      const Name = `p${count++}`
      await n1.put(`/v1/acl/policy?token=${secret}`, { Name, Rules: rules.join('\n') })
      const as = (token: string, ...args: string[]) =>
        runInProcess(args, { env: { ...n1.env, CONSTELLATION_HTTP_TOKEN: token } })
      return as((await as(secret, 'access', 'token', 'create', '--policy', Name)).out.trim(), 'what-if')
    }
    const all = [
      'operator = "read"',
      'project = "read"',
      'node_prefix "" { policy = "read" }',
      'service_prefix "" { policy = "read" }',
    ]
    t.match(await withRules(all), { out: /^If n1 fails/ })
    for (const rules of [
      ...all.map((_, at) => all.toSpliced(at, 1)),
      [...all, 'service "db" { policy = "deny" }'],
    ])
      t.match(
        await withRules(rules),
        rules.includes('project = "read"')
          ? { code: 1, out: /^This covers only the projects/ }
          : { code: 1, out: /^$/, err: /permission/ },
        rules.join(' '),
      )
  },
)

t.test('public DNS counts once its first plan is confirmed', async (t) => {
  const plugin = await startWebhook()
  t.teardown(() => plugin.stop())
  const { url } = plugin.options
  const { n1 } = await localCluster(t, ['n1'], {
    providers: { dns_webhook: { zone: ZONE, url } },
    node: { public_ipv4: '192.0.2.1', public_ipv6: 'off' },
    lb: { check: new URL(url).host },
  })
  t.match((await n1.run('what-if')).out, /Not set up: .*public DNS/)
  await until(async () => (await n1.run('dns', 'apply')).code === 0)
  t.match((await n1.run('what-if')).out, /down +public DNS .* would still lead to a lost host/)
  t.match(
    (await n1.run('what-if', 'n1')).out,
    /needed +the token for DNS.*the only running agent.*Next.*invite/s,
  )
})

t.test(
  'after ordering is turned off, a restarted node does not take the idle lease for a renewal',
  async (t) => {
    const { n1, n2 } = await localCluster(t, ['n1', 'n2', 'n3'])
    const settings = async (...words) => t.match(await n1.run('settings', ...words), { code: 0 })
    const leaseSeenBy = (node) =>
      until(async () => /^certificates +n[13]/m.test((await node.run('leases')).out), {
        why: () => [node.run('leases')],
      })
    await settings(
      'set',
      'certificates.directory',
      'https://127.0.0.1:1/',
      'certificates.email',
      'ops@example.com',
    )
    await until(async () => /^certificates +n/m.test((await n1.run('leases')).out))
    await settings('unset', 'certificates.email')
    await n2.stop()
    await n2.start()
    await leaseSeenBy(n2)
    await until(async () => /Not set up: .*renewal/.test((await n2.run('what-if', 'n1')).out), {
      why: () => [n2.run('what-if', 'n1')],
    })
  },
)
