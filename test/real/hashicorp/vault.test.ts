// @long: run by `npm run test:long`

import { Resolver } from 'node:dns/promises'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { clusterTest } from '../cluster.ts'
import { ask } from '../http.ts'
import { close, home, lacking, recipe, serve } from './recipes.ts'

const options = { nodes: 3, timeoutMs: 240_000, skip: await lacking('vault') }
clusterTest('Vault keeps its data here, and fails over', options, async (t, cluster) => {
  const { operator, token } = await close(cluster, 'Vault')
  const start = async (agent) => {
    const [port, clusterPort] = [await cluster.freePort(), await cluster.freePort()]
    const { cwd, env } = home(
      cluster,
      `vault-${agent.name}`,
      'vault.hcl',
      `${recipe('Vault', agent).replace('192.0.2.1:8200', `127.0.0.1:${port}`)}
      cluster_addr = "https://127.0.0.1:${clusterPort}"
      disable_mlock = true
      listener "tcp" {
        address = "127.0.0.1:${port}"
        cluster_address = "127.0.0.1:${clusterPort}"
        tls_disable = true
      }`,
    )
    const server = serve(t, ['vault', 'server', '-config=vault.hcl'], {
      cwd,
      env: { ...env, CONSUL_HTTP_TOKEN: token },
    })
    await until(async () => (await ask(port, '/v1/sys/seal-status')).status === 200, { within: 60_000 })
    return { port, server }
  }
  let root = ''
  const call = async ({ port }, path, body?) => {
    const sent = body === undefined ? {} : { method: 'PUT', body: JSON.stringify(body) }
    const headers = { 'x-vault-token': root }
    const { status, text } = await ask(port, `/v1/${path}`, { ...sent, headers, timeoutMs: 30_000 })
    if (status >= 300) throw new Error(`${path}: ${status} ${text}`)
    return JSON.parse(text || '{}')
  }
  const leader = await cluster.leader()
  const [own, other] = cluster.others(leader)
  const resolver = new Resolver()
  resolver.setServers([`127.0.0.1:${other.ports.dns}`])
  const becomesActive = (vault) =>
    until(
      async () => {
        const found = await resolver.resolveSrv('active.vault.service.consul')
        return found.length === 1 && found[0].port === vault.port && (await call(vault, 'sys/leader')).is_self
      },
      { within: 120_000, why: 'DNS names the active server' },
    )

  const [first, second] = await Promise.all([start(own), start(other)])
  const { keys, root_token } = await call(first, 'sys/init', { secret_shares: 1, secret_threshold: 1 })
  root = root_token
  await call(first, 'sys/unseal', { key: keys[0] })
  await becomesActive(first)
  await call(second, 'sys/unseal', { key: keys[0] })
  await until(() => call(first, 'sys/mounts/kv', { type: 'kv' }))
  await call(first, 'kv/before', { word: 'one' })

  await leader.kill()
  await until(() => call(first, 'kv/after', { word: 'two' }))
  t.equal((await call(second, 'sys/leader')).is_self, false, 'the death of our leader does not move the lock')

  first.server.signal('SIGKILL')
  const killedAt = performance.now()
  await becomesActive(second)
  t.comment(`the standby is active after ${Math.round(performance.now() - killedAt)} ms`)
  const read = async (name) => (await until(() => call(second, `kv/${name}`))).data.word
  t.same([await read('before'), await read('after')], ['one', 'two'], safety('the standby has every write'))
  leader.start()
  await cluster.settled()
  t.same(await operator.recorded('denied'), [])
})
