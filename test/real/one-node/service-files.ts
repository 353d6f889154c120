import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { until } from '../../until.ts'
import type { AgentProcess } from '../agent-process.ts'
import type { Cluster } from '../cluster.ts'

const put = { method: 'PUT' } as const

async function passing(agent: AgentProcess, service: string): Promise<readonly string[]> {
  const entries = await agent.json<{ Service: { ID: string } }[]>(`/v1/health/service/${service}?passing`)
  return entries.map(({ Service }) => Service.ID)
}

/** Services of files and maintenance, over a restart. `directory` is that of the agent, and empty. */
export async function serviceFiles(t: Test, cluster: Cluster, directory: string): Promise<void> {
  const [agent] = cluster.agents
  if (agent === undefined) throw new Error('an agent')
  const write = (name: string, text: string): void => writeFileSync(join(directory, name), text)
  write(
    'web.yaml',
    'name: web\nport: 8080\nlabels:\n  traefik.enable: true\n  traefik.http.routers.web.rule: Host(`web.example`)\n',
  )
  write(
    'db.json',
    '{"service":{"name":"db","port":5432,"enable_tag_override":true,"check":{"ttl":"1h","status":"passing"}}}',
  )
  await until(async () => (await passing(agent, 'web')).length + (await passing(agent, 'db')).length === 2, {
    why: 'both are there',
  })

  write('extra.yaml', 'name: extra\n')
  await until(async () => (await passing(agent, 'extra')).length === 1, { why: 'a new file is found' })
  const refusal = await agent.ask('/v1/agent/service/deregister/web', put)
  t.match(refusal, { status: 400, text: 'Service ID "web" comes from the file web.yaml: change it there' })
  await agent.ask('/v1/agent/service/register', { ...put, body: '{"Name":"api"}' })
  write('clash.yaml', 'name: api\n')
  await until(
    () => agent.log().some(({ level, file }) => level === 40 && file === join(directory, 'clash.yaml')),
    { why: 'it is refused' },
  )

  const { serviceFiles } = await agent.json<{ serviceFiles: object }>('/api/v1/status')
  const problem = 'clash.yaml: the id "api" belongs to the service "api" that was registered through the API'
  t.same(serviceFiles, { directory, taken: 3, refused: 1, problems: [problem] })

  const traefik = async () => (await agent.ask('/api/v1/traefik')).text
  const document = await traefik()
  t.match(document, /Host\(`web\.example`\)/)
  t.match(document, /http:\/\/127\.0\.0\.1:8080/)
  await agent.ask('/v1/agent/maintenance?enable=true&reason=disk', put)
  await agent.ask('/v1/agent/service/maintenance/web?enable=true&reason=slow', put)
  t.same(await passing(agent, 'db'), [])
  t.notMatch(await traefik(), ':8080', 'nothing is sent to what is in maintenance')
  const promotion = { Node: agent.name, SkipNodeUpdate: true, Service: { Service: 'db', Tags: ['primary'] } }
  await agent.ask('/v1/catalog/register', { ...put, body: JSON.stringify(promotion) })
  await agent.stop()
  rmSync(join(directory, 'extra.yaml'))
  write('web.yaml', 'name: [')
  agent.start()
  await cluster.settled()
  const checks = await agent.json<Record<string, { Notes: string }>>('/v1/agent/checks')
  t.equal(checks._node_maintenance?.Notes, 'disk')
  t.equal(checks['_service_maintenance:web']?.Notes, 'slow')
  const services = await agent.json<Record<string, object>>('/v1/agent/services')
  t.same(
    Object.keys(services).toSorted(),
    ['api', 'db', 'web'],
    'the file that went is forgotten, the broken one kept',
  )
  t.match(services.db, { Tags: ['primary'] }, 'tags that were set through the catalogue stay')
  await agent.ask('/v1/agent/maintenance?enable=false', put)
  t.same(
    [await passing(agent, 'db'), await passing(agent, 'web'), await passing(agent, 'api')],
    [['db'], [], ['api']],
  )
  await agent.ask('/v1/agent/service/maintenance/web?enable=false', put)
  t.same(await passing(agent, 'web'), ['web'])
  write('db.json', '{"name":"db","port":5433,"tags":["new"],"enable_tag_override":true}')
  await agent.ask('/v1/agent/reload', put)
  t.match(await agent.json('/v1/agent/service/db'), { Port: 5433, Tags: ['new'] }, 'read before the answer')

  for (const file of readdirSync(directory)) rmSync(join(directory, file))
  await agent.ask('/v1/agent/service/deregister/api', put)
  await until(async () => (await agent.ask('/v1/agent/services')).text.trim() === '{}', {
    why: 'services go with their files',
  })
}
