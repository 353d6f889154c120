import { once } from 'node:events'
import { Agent, get } from 'node:http'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'
import { localCluster } from '../../local-cluster.ts'

t.test('a stopped Traefik is only a warning where no address and no zone lead visitors to it', async (t) => {
  const { n1 } = await localCluster(t, ['n1'])
  const url = `http://${n1.address}/api/v1`
  await until(async () => (await n1.ask('/api/v1/traefik')).status === 200)
  await until(async () => /lb_leader +n1/.test((await n1.run('leases')).out))
  const agent = new Agent({ keepAlive: true, maxSockets: 1 })
  for (let i = 0; i < 3; i++) {
    const poll = get(`${url}/traefik`, { agent, headers: { 'user-agent': 'Go-http-client/1.1' } })
    const [response] = await once(poll, 'response')
    await once(response.resume(), 'end')
  }
  agent.destroy()
  await until(async () => (await n1.run('status')).out.includes('[traefik-not-fetching]'))
  t.match(await n1.run('status'), { code: 0, out: /^warn .*Traefik on n1 does not fetch its routes/m })
})
