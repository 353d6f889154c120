import { once } from 'node:events'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pino } from 'pino'
import t, { type Test } from 'tap'
import { Agent } from '../../agent/agent.ts'
import { obstacles, type ReadinessState } from '../../agent/findings/rules/readiness.ts'
import { loadConfig } from '../agent/tables.ts'
import { codeInColumn, page, section } from './pages.ts'

const TEXT = page('docs/operations/operations.md')
const METRICS = page('docs/reference/metrics.md')

/** Starts an agent alone, in this process; it ends with the test. */
async function startAgent(t: Test) {
  const dataDir = mkdtempSync(join(tmpdir(), 'constellation-docs-'))
  const services = t.testdir()
  const port = await freePort()
  const config = loadConfig({
    file: null,
    flags: {
      data_dir: dataDir,
      'http.listen': `127.0.0.1:${port}`,
      'dns.listen': '127.0.0.1:0',
      'providers.docker.socket': join(dataDir, 'no-engine.sock'),
      'providers.docker': 'true',
      'providers.files.directory': services,
    },
    env: {},
    hostname: 'n1',
  })
  const agent = new Agent(config, {
    log: pino({ level: 'silent' }),
    onFatal: (error) => t.fail(error.message),
    onLeave: () => t.fail('nobody asked it to leave'),
    onReload: async () => void t.fail('nobody asked for a reload'),
  })
  t.teardown(async () => {
    await agent.stop()
    rmSync(dataDir, { recursive: true, force: true })
  })
  await agent.start()
  return { agent, dataDir, url: `http://127.0.0.1:${port}` }
}

async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  server.close()
  await once(server, 'close')
  return port
}

/** Returns every combination of the values. Reading an unlisted field throws, so that the test notices a new input of the code. */
function combinations(choices: Readonly<Record<string, readonly unknown[]>>): readonly object[] {
  let all: object[] = [{}]
  for (const [field, values] of Object.entries(choices))
    all = all.flatMap((others) => values.map((value) => ({ ...others, [field]: value })))
  const get = (target: object, field: string): unknown => {
    if (!(field in target)) throw new Error(`list the values of ${field}`)
    return Reflect.get(target, field)
  }
  return all.map((each) => new Proxy(each, { get }))
}

t.test('metrics and files are those of a running agent', { timeout: 30_000 }, async (t) => {
  const { agent, dataDir, url } = await startAgent(t)
  const metrics = await (await fetch(`${url}/metrics`)).text()
  const exposed = [...metrics.matchAll(/^# TYPE (\S+) (\S+)$/gm)].map(([, name = '', type = '']) => ({
    name,
    type,
  }))
  const ofRuntime = ({ name }: { name: string }) => /^(process|nodejs)_/.test(name)
  const documented = [...METRICS.matchAll(/^\| `(\w+)` \| (\w+) \|/gm)].map(([, name = '', type = '']) => ({
    name,
    type,
  }))
  const byName = (a: { name: string }, b: { name: string }) => (a.name < b.name ? -1 : 1)
  t.same(documented.toSorted(byName), exposed.filter((metric) => !ofRuntime(metric)).toSorted(byName))
  if (process.platform === 'linux') {
    const names = exposed.filter(ofRuntime).map(({ name }) => name)
    const named = [...METRICS.matchAll(/`((?:process|nodejs)_\w+)`/g)].map(([, name = '']) => name)
    for (const name of named) t.ok(names.includes(name), name)
  }

  const body = '{"Name":"web","Check":{"TTL":"1m"}}'
  const answer = await fetch(`${url}/v1/agent/service/register`, { method: 'PUT', body })
  t.equal(answer.status, 200)
  await agent.stop()
  const [, files = ''] = section(TEXT, '## Files').split('In `data_dir`:')
  t.same(
    codeInColumn(files, 0)
      .flat()
      .map((name) => name.replace(/\/$/, ''))
      .toSorted(),
    readdirSync(dataDir).toSorted(),
  )
})

t.test('every reason not to be ready is explained', (t) => {
  // The page writes "…" for a part that varies.
  const text = [null, '…']
  const flag = [false, true]
  const states = combinations({
    status: combinations({
      failure: text,
      diskFull: text,
      supersededBy: text,
      clusterId: text,
      leader: text,
      etcd: [undefined, ...combinations({ problem: text })],
      moving: [undefined, '…'],
    }),
    isStopping: flag,
    hasCaughtUp: flag,
    hasCatalog: flag,
    identityInUseAt: text,
    refusal: [null, { message: '…' }],
    foreign: [null, { reason: '…' }],
  })
  const reasons = new Set(states.flatMap((state) => [...obstacles(state as ReadinessState).values()]))
  // Other modules word some reasons as a whole.
  reasons.delete('…')
  const explained = codeInColumn(section(TEXT, '## Health and readiness'), 0).flat()
  t.ok(reasons.size > 7, 'the states lead to reasons')
  for (const reason of reasons) t.ok(explained.includes(reason), reason)
  t.end()
})

t.test('ports are the defaults', (t) => {
  const { mesh, http, dns } = loadConfig({ file: null, flags: {}, env: {}, hostname: 'n1' })
  const ports = section(TEXT, '## Ports')
  for (const { listen } of [mesh, http, dns]) t.match(ports, `\`${listen.host}:${listen.port}\``)
  t.end()
})
