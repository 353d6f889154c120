import { join } from 'node:path'
import type { Test } from 'tap'
import { until } from '../../until.ts'
import type { AgentProcess } from '../agent-process.ts'
import { play, resultsOf } from '../clients/ansible.ts'
import { Cluster } from '../cluster.ts'
import { runCommand } from '../command.ts'
import { documentedRules } from './operator.ts'

/** Ansible bootstraps a node of its own, and manages a policy and a token there. */
export async function ansibleAccess(t: Test, env: Readonly<Record<string, string>>): Promise<void> {
  const cluster = await Cluster.create(t)
  const agent = await cluster.add('n1', {
    env: { CONSTELLATION_ACCESS_REQUIRED: 'true' },
    bootstrapExpect: 1,
  })
  agent.start()
  await until(async () => (await agent.ask('/readyz')).status === 200)
  const variables = {
    http: agent.ports.http,
    own_rules: documentedRules('Ansible', 'n1').join('\n'),
    shop_rules: documentedRules('An application', 'n1').join('\n'),
  }
  const results = resultsOf(
    await play(join(import.meta.dirname, 'access.yml'), variables, { ...env, HOME: cluster.folder }),
  )
  t.equal(Object.keys(results).length, 12)
  for (const [name, { changed }] of Object.entries(results)) t.equal(changed, !name.endsWith('again'), name)
  t.match(await agent.ask(`/v1/kv/shop/a?token=${Object(results.token?.token).SecretID}`), {
    status: 403,
    text: 'ACL not found',
  })
}

/** Consul's own command makes a policy, a role and a token, and deletes them. `secret` has `acl:write`. */
export async function consulAcl(t: Test, agent: AgentProcess, secret: string): Promise<void> {
  const consul = async (line: string, token = secret, input = '') => {
    const env = { CONSUL_HTTP_ADDR: `127.0.0.1:${agent.ports.http}`, CONSUL_HTTP_TOKEN: token }
    const { out, err } = await runCommand('consul', line.split(' '), { env, input })
    return out + err
  }
  const rules = documentedRules('An application', agent.name).join('\n')
  t.match(await consul('acl policy create -name shop -rules -', secret, rules), /^Name: +shop$/m)
  t.match(await consul('acl role create -name shops -policy-name shop'), /^Name: +shops$/m)
  const [, accessor, made = ''] =
    /AccessorID: +(\S+)\nSecretID: +(\S+)/.exec(await consul('acl token create -role-name shops')) ?? []
  t.match(await consul('acl token read -self', made), / - shops$/m)
  t.match(await consul('kv put shop/a v', made), /^Success/)
  t.match(await consul('kv put other v', made), /Permission denied/)
  t.match(await consul(`acl token delete -id ${accessor}`), /deleted successfully/)
  t.match(await consul('kv put shop/a v', made), /ACL not found/)
}
