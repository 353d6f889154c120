// @long: run by `npm run test:long`

import type { Finding } from '../../agent/findings/finding.ts'
import { openStream, StreamReader } from '../agent/http/stream-reader.ts'
import { runsMs } from '../held-up.ts'
import { until } from '../until.ts'
import type { AgentProcess } from './agent-process.ts'
import { runCli } from './cli.ts'
import { clusterTest, ms } from './cluster.ts'

clusterTest('a subscriber hears of each fault within two seconds', { nodes: 3 }, async (t, cluster) => {
  const leader = await cluster.leader()
  const [watched, other] = cluster.others(leader) as [AgentProcess, AgentProcess]
  const stream = new StreamReader(await openStream(t, watched.ports.http, '/api/v1/findings/watch'))
  const ids = (findings: unknown) => (findings as readonly Finding[] | undefined)?.map(({ id }) => id).join()
  const heard = (id: string) =>
    until(() => ids(stream.events.at(-1)?.data.findings) === id, { why: () => [id, stream.events.at(-1)] })
  const causes = async (id: string, fault: () => Promise<unknown>) => {
    await fault()
    const start = runsMs()
    await heard(id)
    t.ok(runsMs() - start < 2000, `${id || 'all well'} after ${ms(runsMs() - start)}`)
  }
  const put = (path: string, body?: object) =>
    other.ask(`/v1/agent/${path}`, { method: 'PUT', body: JSON.stringify(body) })
  await heard('')
  t.match(await runCli(watched, ['status']), { code: 0, out: /hosts +3 of 3 alive.*\nstatus: all well\n$/s })

  await put('service/register', { Name: 'web', Port: 80, Check: { TTL: '1h', Status: 'passing' } })
  const failing = `check-failing:${other.name}:service:web`
  await causes(failing, () => put('check/fail/service:web?note=%1b[2Jbroken'))
  t.equal(
    ids((await leader.json<{ findings: unknown }>('/api/v1/findings')).findings),
    failing,
    'the same id on another node',
  )
  const { code, out } = await runCli(watched, ['doctor'])
  t.equal(code, 1)
  t.match(out, /^FAIL +services +"web" on n\d is critical.*broken/m)
  t.notMatch(out, /[^\P{Cc}\n]/u, 'the output of a check gives no orders to a terminal')
  await causes('', () => put('service/maintenance/web?enable=true'))

  const label = 'traefik.http.routers.shop.rul'
  const shop = { Name: 'shop', Port: 80, Tags: ['traefik.enable=true', `${label}=Host(\`a.example.com\`)`] }
  await causes(`route-label:${other.name}:shop:${label}`, () => put('service/register', shop))
  await causes(`host-failed:${other.name}`, () => other.kill())
  await causes('no-quorum', () => leader.kill())
  t.match(await runCli(watched, ['status']), {
    code: 1,
    out: /1 of 3 voters answer.*\nstatus: 1 application down, 1 failed\n$/s,
  })
  t.equal((await watched.ask('/api/v1/findings?probe=perhaps')).status, 400)
})
