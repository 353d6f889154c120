import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import type { ProjectDetail } from '../../../agent/features/projects/api/answers.ts'
import { keyFingerprint } from '../../../discovery/mesh/handshake/cluster-key.ts'
import { runInProcess } from '../../agent/cli/run.ts'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import type { AgentProcess } from '../agent-process.ts'
import { Cluster } from '../cluster.ts'
import { RealEngine } from '../docker/engine.ts'
import { piecesOf, secretsIn } from '../key-leaks/search.ts'
import { checksAreMasked } from './checks.ts'

const COMPOSE = `services:
  app:
    image: localhost/bb:1
    command: [sleep, "9999"]
    stop_signal: SIGKILL
    network_mode: none
    environment: { FROM_ENV: $FROM_ENV, FROM_CALLER: $FROM_CALLER }
    secrets: [password]
secrets: { password: { external: true } }
`
const random = (): string => randomBytes(24).toString('hex')
const VALUES = {
  first: random(),
  second: random(),
  env: random(),
  caller: random(),
  login: random(),
  decoy: random(),
}
const PIECES = Object.fromEntries(
  Object.entries(VALUES).map(([name, value]) => [name, piecesOf(Buffer.from(value))]),
)
const found = (data: string | Buffer) => secretsIn(Buffer.from(data), PIECES).sort()
const WITHIN_MS = 90_000

/** A new cluster without access control, in which n1 runs projects on `engine` and n2 takes the commands. */
async function newCluster(t: Test, engine: RealEngine, said: string[]) {
  const cluster = await Cluster.create(t)
  await cluster.addFounders(['n1', 'n2'], (name) => ({
    env: {
      CONSTELLATION_LOG_LEVEL: 'trace',
      CONSTELLATION_TRACING_ENDPOINT: 'http://127.0.0.1:4318',
      CONSTELLATION_HTTP_SOCKET: join(cluster.folder, `${name}.sock`),
      ...(name === 'n1' && {
        CONSTELLATION_PROVIDERS_DOCKER: 'true',
        CONSTELLATION_PROVIDERS_DOCKER_SOCKET: engine.socket,
        CONSTELLATION_PROVIDERS_DOCKER_PROJECTS: 'true',
        CONSTELLATION_PROJECTS_DATA_DIR: join(engine.folder, 'projects'),
      }),
    },
  }))
  await cluster.start()
  const [n1, n2] = [cluster.agent('n1'), cluster.agent('n2')]
  const attempt = async (line: string, address = `unix://${n2.dataDir}.sock`) => {
    const env = { CONSTELLATION_HTTP_ADDR: address, FROM_CALLER: VALUES.caller, DOCKER_CONFIG: engine.folder }
    const ended = await runInProcess(line.split(' '), { env })
    said.push(ended.out, ended.err)
    return ended
  }
  const run = async (line: string): Promise<string> => {
    const { code, out, err } = await attempt(line)
    if (code !== 0) throw new Error(`${line}: ${out}${err}`)
    return out
  }
  await until(async () => (await n2.json<{ hosts: string[] }>('/api/v1/projects')).hosts.length === 1, {
    within: WITHIN_MS,
  })
  return { cluster, n1, n2, attempt, run }
}

function runs(agent: AgentProcess, version: number): Promise<unknown> {
  const summary = async () => (await agent.json<ProjectDetail>('/api/v1/projects/shop')).summary
  return until(async () => summary().then((each) => each.state === 'running' && each.version === version), {
    within: WITHIN_MS,
    why: summary,
  })
}

/** Which of the values the running container has, in its environment and its secret. */
async function inContainer(engine: RealEngine): Promise<readonly string[]> {
  const [{ Id = '' } = {}] = (await engine.ask('GET /containers/json')) as { Id: string }[]
  const { State, Config } = (await engine.ask(`GET /containers/${Id}/json`)) as {
    State: { Pid: number }
    Config: { Env: string[] }
  }
  return found(Config.Env.join(' ') + readFileSync(`/proc/${State.Pid}/root/run/secrets/password`))
}

t.setTimeout(400_000)

void t.test('the secrets of projects stay secret, and survive', { timeout: 390_000 }, async (t) => {
  const engine = new RealEngine('docker')
  t.teardown(() => engine.close())
  await engine.start()
  await engine.load()
  const traces: Buffer[] = []
  const collector = createServer(async (request, response) => {
    traces.push(await buffer(request))
    response.end()
  })
  await once(collector.listen(4318, '127.0.0.1'), 'listening')
  t.teardown(() => void collector.close().closeAllConnections())
  const file = (name: string, text?: string): string => {
    if (text !== undefined) writeFileSync(join(engine.folder, name), text, { mode: 0o600 })
    return join(engine.folder, name)
  }
  mkdirSync(file('shop'))
  file('shop/compose.yaml', COMPOSE)
  file('shop/.env', `FROM_ENV=${VALUES.env}`)
  file('config.json', JSON.stringify({ auths: { localhost: { auth: btoa(`me:${VALUES.login}`) } } }))
  const said: string[] = []
  const old = await newCluster(t, engine, said)
  const { n1, n2, run } = old

  for (const line of [
    `deploy ${file('shop')}`,
    `keyring install --generate ${file('own.key')}`,
    'access enable',
  ])
    t.match(
      await old.attempt(line, `127.0.0.1:${n2.ports.http}`),
      { code: Number, err: /Permission denied.*sudo/ },
      safety(`an ordinary user: ${line}`),
    )
  await run(`secrets set password --file ${file('value', VALUES.first)}`)
  // The search for secrets below covers the whole plan too.
  await run(`deploy ${file('shop')} --dry-run --verbose`)
  t.match(await run(`deploy ${file('shop')}`), /your login for localhost/)
  t.same(await inContainer(engine), ['caller', 'env', 'first'])

  const keyOf = (path: string) => keyFingerprint(Buffer.from(readFileSync(path, 'utf8'), 'base64'))
  const firstKey = keyOf(old.cluster.keyFile)
  await run(`keyring install --generate ${file('new.key')}`)
  await run(`keyring use ${keyOf(file('new.key'))}`)
  await until(() => run(`keyring remove ${firstKey}`), { within: WITHIN_MS })
  await run(`secrets set password --file ${file('value', VALUES.second)}`)
  await runs(n2, 2)
  t.same(
    await inContainer(engine),
    ['caller', 'env', 'second'],
    'the files have survived a change of the cluster key',
  )

  // The decoy is stored unsealed. Wherever it is expected below, the search could have seen a secret.
  await n1.put('decoy', VALUES.decoy)
  file('shop/compose.yaml', `${COMPOSE}  other: [$FROM_ENV\n`)
  t.not((await old.attempt(`deploy ${file('shop')}`)).code, 0)
  for (const line of [
    'projects shop --json',
    'projects history shop',
    'secrets list --json',
    'status --json',
    'doctor',
    'audit --json',
  ])
    await old.attempt(line)
  await run(`debug --interval 1s --output ${file('debug.tar.gz')}`)
  await run(`snapshot save ${file('snapshot.tgz')}`)
  const history = (await n2.json<ProjectDetail>('/api/v1/projects/shop')).history
  t.same(found(said.join('\n')), [], 'what commands say')
  t.same(found(readFileSync(file('debug.tar.gz'))), [], 'the debug bundle')
  t.same(found(readFileSync(file('snapshot.tgz'))), ['decoy'], 'the snapshot')
  for (const path of [
    '/v1/kv/constellation/feature-state/?recurse',
    '/v1/kv/constellation/claim/?recurse',
    '/api/v1/docker',
    '/api/v1/services',
    '/api/v1/timeline',
    '/metrics',
  ]) {
    const { status, text } = await n1.ask(path)
    t.same([status, found(text)], [200, []], path)
  }
  await Promise.all([n1.stop(), n2.stop()])
  t.match(Buffer.concat(traces).toString('latin1'), /api\/v1\/secrets/, 'the requests were traced')
  t.same(traces.flatMap(found), [], 'the traces')
  t.same(found(n1.logText() + n2.logText()), [], 'the logs')
  const entries = readdirSync(n2.dataDir, { recursive: true, withFileTypes: true }).filter((each) =>
    each.isFile(),
  )
  t.same(
    [...new Set(entries.flatMap(({ parentPath, name }) => found(readFileSync(join(parentPath, name)))))],
    ['decoy'],
    'the data_dir of a node that does not run it',
  )
  const audit = readFileSync(join(n2.dataDir, 'audit/audit.jsonl'), 'utf8')
  t.match(audit, /"unix:operator".*\/api\/v1\/secrets\/password/)
  t.match(audit, /\/api\/v1\/projects\/shop.*"denied"/)

  for (const { Id } of (await engine.ask('GET /containers/json?all=true')) as { Id: string }[])
    await engine.ask(`DELETE /containers/${Id}?force=true`)
  const next = await newCluster(t, engine, said)
  t.match(
    (await next.attempt(`snapshot restore ${file('snapshot.tgz')}`)).err,
    /the files of 1 version of projects, 2 values of secrets.*--old-key-file/,
  )
  t.match(
    await next.run(`snapshot restore --old-key-file ${file('new.key')} ${file('snapshot.tgz')}`),
    /secrets +restored +the files of 1 version/,
  )
  await runs(next.n2, 2)
  t.same(await inContainer(engine), ['caller', 'env', 'second'], 'a new cluster with a new key runs it again')
  t.same((await next.n1.json<ProjectDetail>('/api/v1/projects/shop')).history, history)
  await next.run('projects rollback shop')
  t.same(await inContainer(engine), ['caller', 'env', 'second'], 'and has its history')

  const hosts = async () => (await next.n2.json<{ hosts: string[] }>('/api/v1/projects')).hosts.length
  await engine.end()
  await until(async () => (await hosts()) === 0, {
    within: 20_000,
    why: 'a host without an engine offers nothing',
  })
  await engine.start()
  await until(async () => (await hosts()) === 1, { within: WITHIN_MS })

  await checksAreMasked(t, engine, next)
})
