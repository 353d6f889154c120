// @long: run by `npm run test:long`

import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { until } from '../../until.ts'
import { clusterTest } from '../cluster.ts'
import { runCommand } from '../command.ts'
import { close, home, lacking, recipe } from './recipes.ts'

/** conda-forge puts the provider beside the folder for programs. */
const plugins = String(process.env.PATH)
  .split(delimiter)
  .map((folder) => join(folder, '../plugins'))
  .find((folder) => existsSync(join(folder, 'registry.terraform.io/hashicorp/consul')))
const skip =
  (await lacking('terraform')) || (plugins === undefined && 'there is no terraform-provider-consul')

clusterTest(
  'Terraform manages a cluster and keeps its state there',
  { nodes: 3, timeoutMs: 240_000, skip },
  async (t, cluster) => {
    const { operator, token } = await close(cluster, 'Terraform')
    const [agent] = cluster.others(await cluster.leader())
    const { cwd, env } = home(cluster, 'terraform', 'main.tf', recipe('Terraform', agent))
    const run = (line) =>
      runCommand('terraform', line.split(' '), {
        cwd,
        env: { ...env, CONSUL_HTTP_TOKEN: token, TF_CLI_ARGS: '-no-color', TF_INPUT: '0' },
        timeoutMs: 90_000,
      })
    const terraform = async (line) => {
      const { code, out, err } = await run(line)
      if (code !== 0) throw new Error(`terraform ${line}: ${code}\n${out}${err}`)
      return out
    }
    const readAs = (secret) => agent.ask(`/v1/kv/shop/colour?raw&token=${encodeURIComponent(secret)}`)

    await terraform(`init -plugin-dir=${plugins}`)
    await terraform('apply -auto-approve')
    t.match(await agent.json('/v1/catalog/service/db'), [
      { Node: 'db1', ServicePort: 5432, ServiceTags: ['primary'] },
    ])
    t.match(await agent.json('/v1/query/db-primary/execute'), { Nodes: [{ Service: { Port: 5432 } }] })
    t.match(await readAs(await terraform('output -raw token')), {
      status: 403,
      text: /access.keep_secrets true/,
    })

    await operator.run('settings set access.keep_secrets true')
    await terraform('apply -auto-approve -replace=consul_acl_token.shop')
    const secret = await terraform('output -raw token')
    t.match(await readAs(secret), { status: 200, text: 'green' })
    t.match(await terraform('plan -detailed-exitcode'), /No changes/)

    const { ID } = await agent.json('/v1/session/create', { method: 'PUT' })
    const lock = `/v1/kv/terraform/shop/.lock?flags=3304740253564472344`
    t.equal(await agent.json(`${lock}&acquire=${ID}`, { method: 'PUT' }), true)
    t.match(await run('plan'), { code: 1, err: /Error acquiring the state lock/ })
    await agent.json(`${lock}&release=${ID}`, { method: 'PUT' })

    await terraform('destroy -auto-approve')
    t.equal(await agent.get('shop/colour'), null)
    t.same(await agent.json('/v1/query'), [])
    await until(async () => (await agent.json('/v1/catalog/service/db')).length === 0)
    t.match(await readAs(secret), { status: 403, text: 'ACL not found' })
  },
)
