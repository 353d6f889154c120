// @long: run by `npm run test:long`

import t from 'tap'
import { until } from '../until.ts'
import { findConsul2, findModule, findNewerAnsible } from './clients/programs.ts'
import { withProgram } from './clients/python.ts'
import { clusterTest } from './cluster.ts'
import { runCommand } from './command.ts'
import { type Load, nextRound, npmLoad, pythonLoad, type Start } from './tokens/loads.ts'
import { documentedRules, Operator } from './tokens/operator.ts'
import { ansibleAccess, consulAcl } from './tokens/tools.ts'

const APPLICATION = 'An application'

interface Client {
  readonly name: string
  /** The heading of its policy. */
  readonly policy: string
  readonly node: string
  readonly start: Start
}

t.setTimeout(240_000)
const clients: Client[] = [{ name: 'npm consul', policy: APPLICATION, node: 'n1', start: npmLoad }]
const consul2 = await findConsul2()
for (const [name, node, found] of [
  ['python-consul', 'n2', await findModule('consul', '0.7.1')],
  ['python-consul2', 'n3', consul2],
  ['tooz', 'n2', 'env' in consul2 ? await findModule('tooz', null, consul2.env) : consul2],
] as const) {
  if ('missing' in found) void t.test(name, { skip: found.missing }, () => {})
  else if (name === 'tooz') clients.push({ name, node, policy: name, start: pythonLoad(name, found.env) })
  else clients.push({ name, node, policy: APPLICATION, start: pythonLoad('application', found.env) })
}
const ansible = await findNewerAnsible()
const hasConsul = (await runCommand('consul', ['version'])).code === 0

const env = { CONSTELLATION_AUDIT_TO: 'file' }
clusterTest(
  'clients with the policies of the docs',
  { nodes: 3, env, timeoutMs: 115_000 },
  async (t, cluster) => {
    const operator = new Operator(cluster.agents)
    const n3 = cluster.agent('n3')
    await n3.ask('/v1/agent/service/register', { method: 'PUT', body: '{"Name":"db"}' })
    for (const agent of cluster.agents)
      await until(async () => (await agent.json<unknown[]>('/v1/health/service/db?passing')).length === 1)
    const begin = async ({ start, node }: Client, rules: readonly string[]): Promise<Load> =>
      start(cluster.agent(node).ports.http, await operator.token(rules))

    await t.test('no request fails while access control is switched on and off', async (t) => {
      const loads = new Map<string, Load>()
      t.teardown(() => Promise.all(loads.values().map((load) => load.stop())))
      for (const client of clients)
        loads.set(client.name, await begin(client, documentedRules(client.policy, client.node)))
      for (const action of [null, 'enable', 'disable', 'enable'] as const) {
        if (action !== null) await operator.turn(action)
        await Promise.all(
          loads
            .entries()
            .map(async ([name, load]) =>
              t.equal(await nextRound(load), null, `${name}, ${action ?? 'before'}`),
            ),
        )
      }
      t.same(await operator.recorded('denied', 'limited', 'failed', 'unknown'), [])
    })

    await t.test('every rule is needed', async (t) => {
      for (const client of clients.filter(({ name }) => !name.startsWith('python-'))) {
        const rules = documentedRules(client.policy, client.node)
        for (const [i, rule] of rules.entries()) {
          const load = await begin(client, rules.toSpliced(i, 1))
          t.match(
            await nextRound(load).finally(load.stop),
            /Permission denied|forbidden|db is hidden/,
            `${client.name} without ${rule.split('  ')[0]}`,
          )
        }
      }
      t.notSame(await operator.recorded('denied'), [])
    })

    await t.test('consul acl', { skip: !hasConsul && 'there is no consul on the PATH' }, async (t) =>
      consulAcl(t, n3, await operator.token(documentedRules('Ansible', 'n3'))),
    )
  },
)

await withProgram(t, ansible, "Ansible's modules for access control", (t, env) => {
  t.setTimeout(115_000)
  return ansibleAccess(t, env)
})
