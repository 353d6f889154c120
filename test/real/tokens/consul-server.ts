import type { Test } from 'tap'
import { until } from '../../until.ts'
import type { Cluster } from '../cluster.ts'
import { startCommand } from '../command.ts'
import { askJson } from '../http.ts'

/** Starts a real Consul named n1 on loopback, which denies by default and ends with the test. */
export async function startConsul(
  t: Test,
  cluster: Cluster,
): Promise<{ port: number; dns: number; secret: string }> {
  const secret = crypto.randomUUID()
  const [port, server, gossip, dns] = [
    await cluster.freePort(),
    await cluster.freePort(),
    await cluster.freePort(),
    await cluster.freePort(),
  ]
  const settings = `
    disable_update_check = true
    primary_datacenter = "dc1"
    connect { enabled = false }
    ports { http = ${port} server = ${server} serf_lan = ${gossip} serf_wan = -1 dns = ${dns} grpc = -1 }
    acl { enabled = true default_policy = "deny" tokens { master = "${secret}" agent = "${secret}" } }`
  const args = ['agent', '-dev', '-node=n1', '-bind=127.0.0.1', '-log-level=err', '-hcl', settings]
  const consul = startCommand('consul', args, { timeoutMs: 120_000 })
  t.teardown(async () => {
    consul.signal('SIGKILL')
    await consul.ended
  })
  const headers = { 'x-consul-token': secret }
  // It takes new tokens only once it has left its legacy mode.
  await until(() => askJson(port, '/v1/acl/token', { method: 'PUT', body: '{}', headers }), {
    why: () => consul.out() + consul.err(),
  })
  await until(() => askJson(port, '/v1/catalog/node/n1', { headers }))
  return { port, dns, secret }
}
