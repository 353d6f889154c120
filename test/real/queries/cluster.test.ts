// @long: run by `npm run test:long`

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import type { AgentProcess } from '../agent-process.ts'
import { type Cluster, scenariosTest } from '../cluster.ts'
import { dig, digShort, missingPrograms, register } from '../dns-tools.ts'
import { Operator } from '../tokens/operator.ts'

const env = {
  CONSTELLATION_CLUSTER_VOTERS: '3',
  CONSTELLATION_CLUSTER_LEARNERS: '0',
  CONSTELLATION_AUDIT_TO: 'file',
}
const WEB = { Service: 'web' }

function post(agent: AgentProcess, query: object) {
  return agent.ask('/v1/query', { method: 'POST', body: JSON.stringify(query), timeoutMs: 20_000 })
}

async function create(agent: AgentProcess, query: object): Promise<string> {
  return JSON.parse((await post(agent, query)).text).ID
}

/** The ports in the SRV answer, in its order. */
async function ports({ ports }: AgentProcess, name: string, ...options: string[]): Promise<number[]> {
  const lines = (await dig(ports.dns, '+short', `${name}.query.consul`, 'SRV', ...options)).match(/.+/g) ?? []
  return lines.map((line) => Number(line.split(' ')[2]))
}

/** Each agent has an instance of `web` whose port is the number in its name. The last agent is a client. */
async function everywhere(t: Test, cluster: Cluster): Promise<void> {
  const client = await cluster.add('n4', { env })
  await cluster.start([client])
  // On etcd every node reads the log itself.
  t.equal((await client.status()).role, cluster.etcd === null ? 'client' : 'follower')
  const { agents } = cluster
  for (const [at, agent] of agents.entries()) await register(agent, { Name: 'web', Port: at + 1 })
  const answers = await Promise.all(
    agents.flatMap((agent) => ['one', 'ONE', 'One'].map((Name) => post(agent, { Name, Service: WEB }))),
  )
  const refusals = answers.filter(
    ({ status, text }) => status === 500 && text.includes('aliases an existing'),
  )
  t.equal(answers.filter(({ status }) => status === 200).length, 1, safety('one of twelve gets the name'))
  t.equal(refusals.length, 11)
  const many = agents.flatMap((agent) =>
    [...'abcdefghij'].map((letter) => ({ agent, Name: agent.name + letter })),
  )
  await Promise.all(many.map(({ agent, Name }) => create(agent, { Name, Service: WEB })))
  t.equal((await client.json<object[]>('/v1/query')).length, 41, 'no other one is refused')

  await create(client, { Name: 'near', Service: { ...WEB, Near: '_agent' }, DNS: { TTL: '7s' } })
  for (const [at, agent] of agents.entries()) {
    t.equal((await agent.ask('/v1/query/near/execute')).status, 200, `${agent.name} has it at once`)
    await until(async () => (await ports(agent, 'near')).length === 4)
    for (const name of ['near', '_near._tcp', 'NEAR']) t.equal((await ports(agent, name))[0], at + 1)
  }
}

async function nearClient(t: Test, cluster: Cluster): Promise<void> {
  const agent = cluster.agent('n4')
  for (const Port of [11, 12, 13]) {
    const body = { Node: `x${Port}`, Address: `192.0.2.${Port}`, Service: { Service: 'far', Port } }
    await agent.json('/v1/catalog/register', { method: 'PUT', body: JSON.stringify(body) })
  }
  await create(agent, { Name: 'far', Service: { Service: 'far', Near: '_ip' } })
  await until(async () => (await ports(agent, 'far')).length === 3)
  for (const port of [11, 12, 13]) {
    t.equal((await ports(agent, 'far', `+subnet=192.0.2.${port}/32`))[0], port)
    const headers = { 'x-forwarded-for': `192.0.2.${port}, 10.0.0.1` }
    t.has(await agent.json('/v1/query/far/execute?limit=1', { headers }), {
      Nodes: [{ Service: { Port: port } }],
    })
  }
  const subnet = (name: string) => dig(agent.ports.dns, `${name}.query.consul`, '+subnet=192.0.2.0/24')
  t.match(await subnet('far'), 'CLIENT-SUBNET: 192.0.2.0/24/24', 'a resolver may not give it to others')
  t.match(await subnet('near'), 'CLIENT-SUBNET: 192.0.2.0/24/0')
}

async function storedToken(t: Test, cluster: Cluster): Promise<void> {
  const operator = new Operator(cluster.agents)
  await operator.turn('enable')
  const agent = cluster.agent('n4')
  const Token = await operator.token([
    'node_prefix "" { policy = "read" }',
    'service "web" { policy = "read" }',
  ])
  const id = await create(cluster.agent('n1'), { Name: 'open', Token, Service: WEB })
  t.has(await agent.json(`/v1/query/${id}`), [{ Token }])
  const body = JSON.stringify({ Policies: [] })
  await agent.json('/v1/acl/token/00000000-0000-0000-0000-000000000003', { method: 'PUT', body })
  await until(async () => (await ports(agent, 'near')).length === 0, { why: 'DNS may read nothing' })
  t.equal((await ports(agent, 'open')).length, 4, 'but what the stored token may')

  const { entries } = JSON.parse(await operator.run('audit --match /v1/query --json'))
  const lines = entries.map(
    ({ kind, method, names }: Record<string, unknown>) => `${kind} ${method} ${names ?? ''}`,
  )
  t.strictSame(lines.filter((line: string) => /^read|open/.test(line)).sort(), [
    'read GET ',
    'write POST open,web',
  ])
  for (const { dataDir, logFile } of cluster.agents) {
    const files = readdirSync(dataDir, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile() && !entry.name.endsWith('.tmp'))
      .map(({ parentPath, name }) => join(parentPath, name))
    t.strictSame(
      [...files, logFile].filter((file) => readFileSync(file).includes(Token)),
      [],
    )
  }
}

async function withoutQuorum(t: Test, cluster: Cluster): Promise<void> {
  const [member, client] = [cluster.agent('n1'), cluster.agent('n4')]
  const Token = member.secret
  const gone = await create(member, { Name: 'gone', Token, Service: WEB })
  await member.ask(`/v1/query/${gone}`, { method: 'DELETE' })
  await create(member, { Name: 'last-', Token, Template: { Type: 'name_prefix_match' }, Service: WEB })
  for (const { dataDir } of [member, client])
    await until(() => readFileSync(join(dataDir, 'queries.json'), 'utf8').includes('last-'))
  const serves = async (agent: AgentProcess, when: string): Promise<void> => {
    const own = Number(agent.name.slice(1))
    for (const name of ['open', 'last-x'])
      await until(async () => (await ports(agent, name).catch((): number[] => [])).includes(own), {
        within: 40_000,
      })
    t.strictSame(await digShort(agent.ports.dns, 'gone.query.consul'), [], `${agent.name} ${when}`)
    const answer = await until(() => agent.ask('/v1/query/open/execute', { timeoutMs: 20_000 }))
    t.has(answer, { status: 200, headers: { 'x-consul-effective-consistency': 'stale' } })
    t.has(await agent.json('/v1/query/last-/explain'), { Query: { Token } })
    t.match((await agent.ask('/v1/query?stale')).text, '"last-"')
  }
  await cluster.etcd?.kill()
  await Promise.all(cluster.others(member, client).map((agent) => agent.kill()))
  for (const agent of [member, client]) await serves(agent, 'without a quorum')
  t.has(await member.ask('/v1/query/open/execute?consistent'), { status: 500, text: 'No cluster leader' })
  await Promise.all([member.kill(), client.kill()])
  for (const agent of [member, client]) agent.start()
  for (const agent of [member, client]) await serves(agent, 'after a restart without one')

  await client.kill()
  await cluster.etcd?.heal()
  await cluster.start(cluster.agents.filter((agent) => !agent.running && agent !== client))
  const [{ ID }] = (await member.json<{ ID: string; Name: string }[]>('/v1/query')).filter(
    ({ Name }) => Name === 'open',
  )
  await until(async () => (await member.ask(`/v1/query/${ID}`, { method: 'DELETE' })).status === 200)
  await cluster.start([client])
  await until(async () => (await ports(client, 'open')).length === 0, {
    why: 'the file gives way to the cluster',
  })
}

t.setTimeout(200_000)
scenariosTest(
  'prepared queries in a cluster with a client',
  { nodes: 3, env, skip: missingPrograms({ dig: 'bind9-dnsutils' }) },
  {
    'a name is given once, and every node answers it with its own instance first': everywhere,
    'the node at the address of the client comes first': nearClient,
    'a stored token counts for DNS, is audited when it is shown, and lies nowhere in plain text': storedToken,
    'they are answered without a quorum, and after a restart without one': withoutQuorum,
  },
)
