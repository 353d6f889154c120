import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'
import { type LocalNode, localCluster } from '../../local-cluster.ts'

const get = async (node: LocalNode, path: string) => (await node.ask(path)).text

t.test('whole agents follow the settings of their cluster', { timeout: 90_000 }, async (t) => {
  const file = { providers: { traefik: { domain: 'old.example', settle: '0s' } } }
  const { n1, n2, n3 } = await localCluster(t, ['n1', 'n2', 'n3'], file)
  await n1.put('/v1/agent/service/register', { Name: 'web', Port: 80, Tags: ['traefik.enable=true'] })
  t.match(await n2.run('settings', 'set', 'providers.traefik.domain', 'example.com', 'dns.domain', 'home'), {
    code: 0,
  })
  for (const node of [n1, n2, n3])
    await until(async () => (await get(node, '/api/v1/traefik')).includes('web.example.com'))
  t.match(await n3.run('settings', 'get', 'dns.domain'), {
    out: 'home\n',
    err: 'n1, n2, n3: constellation until a restart',
  })
  const findings = await get(n1, '/api/v1/findings')
  for (const code of ['setting-overridden', 'restart-pending']) t.match(findings, code)

  await Promise.all([n1, n2, n3].map((node) => node.stop()))
  await n1.start()
  t.match(await n1.run('settings', 'get', 'dns.domain'), {
    out: 'home\n',
    err: /^warning: no leader answers/,
  })
  t.equal(JSON.parse(await get(n1, '/v1/agent/self')).DebugConfig.DNSDomain, 'home.', 'also without a quorum')
  t.match((await n1.run('logs')).out, /old.example is overridden by the cluster's example.com/)
})
