// @long: run by `npm run test:long`

import { Resolver } from 'node:dns/promises'
import { runInProcess } from '../agent/cli/run.ts'
import { rules } from '../agent/security/access/fixtures.ts'
import { safety } from '../safety.ts'
import { until } from '../until.ts'
import type { AgentProcess } from './agent-process.ts'
import { clusterTest } from './cluster.ts'

const bearer = (secret: string) => ({ headers: { authorization: `Bearer ${secret}` } })

async function resolves(agent: AgentProcess, service: string): Promise<boolean> {
  const resolver = new Resolver()
  resolver.setServers([`127.0.0.1:${agent.ports.dns}`])
  return resolver.resolve4(`${service}.service.consul`).then(
    () => true,
    (error) => (error.code === 'ENOTFOUND' ? false : Promise.reject(error)),
  )
}

/** Starts an agent, and answers what callers without a token get until it knows the rules. */
async function statusesWhileStarting(agent: AgentProcess): Promise<readonly number[]> {
  const seen: number[] = []
  agent.start()
  await until(async () => {
    seen.push((await agent.ask('/v1/agent/self')).status)
    return seen.includes(403)
  })
  return seen
}

clusterTest('access control in a running cluster', { nodes: 3, timeoutMs: 115_000 }, async (t, cluster) => {
  const [n1, n2, n3] = cluster.agents as [AgentProcess, AgentProcess, AgentProcess]
  let operator = ''
  const access = async (line: string, input = '') => {
    const env = { CONSTELLATION_HTTP_ADDR: `127.0.0.1:${n1.ports.http}`, CONSTELLATION_HTTP_TOKEN: operator }
    const { code, out, err } = await runInProcess(['access', ...line.split(' '), '--json'], { env, input })
    if (code !== 0) throw new Error(err)
    return JSON.parse(out)
  }
  await access('policy create app --rules -', rules('key app/* write, service web write, node * read'))
  const app = await access('token create --policy app')
  const register = (Name: string) =>
    n2.ask('/v1/agent/service/register', {
      method: 'PUT',
      body: JSON.stringify({ Name }),
      ...bearer(operator),
    })
  for (const name of ['web', 'db']) await register(name)

  await t.test('no request with a token fails while it is switched on and off', async (t) => {
    const statuses = new Set<number>()
    let isOver = false
    t.teardown(() => {
      isOver = true
    })
    const loads = cluster.agents.map(async (agent) => {
      while (!isOver) {
        statuses.add(
          (await agent.ask(`/v1/kv/app/a?token=${app.secret}`, { method: 'PUT', body: 'v' })).status,
        )
        for (const path of ['kv/app/a', 'kv/app/?recurse&stale', 'health/service/web']) {
          statuses.add((await agent.ask(`/v1/${path}`, bearer(app.secret))).status)
        }
      }
    })
    for (const action of ['enable', 'disable', 'enable']) {
      const { secret = operator, pending } = await access(action)
      operator = secret
      t.same(pending, [])
      for (const agent of cluster.agents)
        t.equal((await agent.ask('/v1/kv/none')).status, action === 'enable' ? 403 : 404)
    }
    isOver = true
    await Promise.all(loads)
    t.same([...statuses], [200])
  })

  await t.test('DNS and gossip follow their own tokens', async (t) => {
    await until(() => resolves(n3, 'db'))
    await access(`assign n3 dns ${app.accessor}`)
    await until(async () => !(await resolves(n3, 'db')))
    t.same([await resolves(n3, 'web'), await resolves(n1, 'db')], [true, true])
    await access(`assign n2 agent ${app.accessor}`)
    await t.rejects(access('restrict on'), /catalog: db on n2\./)
    await access('restrict on --force')
    t.same(Object.keys(await n1.json('/v1/catalog/services', bearer(operator))), ['consul', 'web'])
    await until(async () =>
      (await n2.ask('/api/v1/findings', bearer(operator))).text.includes('n2 may not announce db'),
    )
    t.match(await register('mail'), { status: 403, text: 'the token of the node n2' })
    await access('restrict off')
    t.ok(await resolves(n1, 'db'))
  })

  await t.test('a new node, and one that restarts without a quorum, is never open', async (t) => {
    const n4 = await cluster.add('n4')
    t.notOk((await statusesWhileStarting(n4)).includes(200), safety('a starting node is never open'))
    t.equal(await n4.get('app/a', `&token=${app.secret}`), 'v')
    await Promise.all(cluster.agents.map((agent) => agent.kill()))
    t.same(await statusesWhileStarting(n2), [403])
    t.equal((await n2.ask('/v1/agent/self', bearer(operator))).status, 200)
  })
  t.notMatch(cluster.agents.map((agent) => agent.logText()).join(), new RegExp(`${operator}|${app.secret}`))
})
