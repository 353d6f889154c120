import { existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { runInProcess } from '../../agent/cli/run.ts'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import type { AgentProcess } from '../agent-process.ts'
import type { Cluster } from '../cluster.ts'
import { runCommand, startCommand } from '../command.ts'

const PORTS = (name: string): string => `{{ services.${name}.instances | map: "port" | join: "," }}`

export async function register(agent: AgentProcess, definition: object): Promise<void> {
  const { status, text } = await agent.ask('/v1/agent/service/register', {
    method: 'PUT',
    body: JSON.stringify(definition),
  })
  if (status !== 200) throw new Error(text)
}

/** A template that is rendered through n1, by default over its socket. */
function prepare(t: Test, cluster: Cluster, name: string, source: string) {
  const [file, out] = [join(cluster.folder, `${name}.liquid`), join(cluster.folder, `${name}.out`)]
  const env = { CONSTELLATION_HTTP_ADDR: `unix://${cluster.folder}/n1.sock` }
  const read = (path = out): string | null => (existsSync(path) ? readFileSync(path, 'utf8') : null)
  const args = ['template', file, '--out', out, '--min-wait', '50ms']
  writeFileSync(file, source)
  const follow = (...more: string[]) => {
    const running = startCommand(cluster.program, [...args, ...more], { env, timeoutMs: 200_000 })
    t.teardown(() => running.signal('SIGKILL'))
    const why = () => [read(), running.err()]
    const holds = (text: string) => until(() => read() === text, { why })
    const says = (pattern: RegExp) => until(() => pattern.test(running.err()), { why })
    return { ...running, holds, says }
  }
  const once = (...more: string[]) => runCommand(cluster.program, [...args, '--once', ...more], { env })
  const cli = async (args: readonly string[], input = ''): Promise<string> => {
    const { code, out, err } = await runInProcess(args, { env, input })
    if (code !== 0) throw new Error(err)
    return out
  }
  return {
    file,
    out,
    read,
    follow,
    once,
    cli,
    overTcp: ['--http-addr', `127.0.0.1:${cluster.agent('n1').ports.http}`],
  }
}

export async function signals(t: Test, cluster: Cluster): Promise<void> {
  const { file, out, read, follow, once } = prepare(
    t,
    cluster,
    'signals',
    '{{ keys.greeting }} {{ this_node.name }}',
  )
  const first = follow()
  await first.says(/signals.liquid:1:1: there is no key "greeting"/)
  t.equal(read(), null, safety('a missing key writes nothing'))
  await cluster.agent('n2').put('greeting', 'hello')
  await first.holds('hello n1')
  t.match(await once(), { code: 75, err: /another `constellation template` is writing/ })
  writeFileSync(file, '\n{{ key "greeting" }}')
  await first.says(/signals.liquid:2:1: this is the syntax of consul-template/)
  t.equal(read(), 'hello n1', safety('a mistake leaves the old file'))
  writeFileSync(file, '{{ keys.greeting }} {{ nodes.size }}')
  await first.holds('hello 3')
  rmSync(out)
  first.signal('SIGHUP')
  await first.holds('hello 3')
  first.signal('SIGTERM')
  t.equal((await first.ended).code, 0)

  await cluster.agent('n2').put('greeting', 'bye')
  t.match(await once('--', 'sh', '-c', 'kill -9 $PPID'), { code: 137 })
  const reload = ['--', 'sh', '-c', 'cat "$0" >> "$0.loaded"', out]
  await once(...reload)
  t.match(await once(...reload), { code: 0, err: /is up to date/ })
  t.equal(read(`${out}.loaded`), 'bye 3', safety('kill -9 does not lose the reload'))
}

export async function secrets(t: Test, cluster: Cluster): Promise<void> {
  const { out, follow, once, cli, overTcp } = prepare(t, cluster, 'secrets', '{{ secrets.pw | json }}')
  await cli(['secrets', 'set', 'pw'], 'Hunter2 "1"')
  t.match(await once(...overTcp), { code: 1, err: /needs the agent's unix socket/ })
  t.equal(
    (await cluster.agent('n1').ask('/api/v1/secret-values/pw')).status,
    403,
    safety('a local user gets no secret'),
  )
  t.match(await once('--dry-run'), { code: 0, out: '"SECRET-pw"' })
  t.notMatch(await cli(['audit']), /ok .* GET \/api\/v1\/secret-values/)
  const refused = await once('--check', `sh -c 'cat "$0"; cat "$0" >&2; false' {}`)
  t.match(refused, { code: 1, err: /output is not shown/ })
  const running = follow()
  await running.holds('"Hunter2 \\"1\\""')
  t.equal(statSync(out).mode & 0o777, 0o600)
  await cli(['secrets', 'set', 'pw', '--http-addr', `unix://${cluster.folder}/n3.sock`], 'Hunter2 two')
  await running.holds('"Hunter2 two"')
  const audit = await cli(['audit'])
  t.match(audit, /ok .* GET \/api\/v1\/secret-values\/pw/)
  const said = [
    refused.out,
    refused.err,
    running.err(),
    audit,
    ...cluster.agents.map((agent) => agent.logText()),
  ]
  t.notMatch(said.join(), /Hunter2/, safety('nothing shows the value'))
}

export async function faults(t: Test, cluster: Cluster): Promise<void> {
  const [n1, n2, n3] = [cluster.agent('n1'), cluster.agent('n2'), cluster.agent('n3')]
  const { out, read, follow } = prepare(
    t,
    cluster,
    'faults',
    `${PORTS('db')} {{ keys.pool | default: "none" }};`,
  )
  await n1.put('pool', '5')
  await register(n2, { Name: 'db', Port: 2 })
  await register(n3, { Name: 'db', Port: 3 })
  const running = follow('--', 'sh', '-c', 'cat "$0" >> "$0.loaded"', out)
  await running.holds('2,3 5;')
  await until(() => read(`${out}.loaded`)?.endsWith('2,3 5;'))
  rmSync(`${out}.loaded`)
  await n1.kill()
  await running.says(/the file stays as it is/)
  n1.start()
  await running.says(/current again/)
  t.equal(read(`${out}.loaded`), null, safety('a restart of the agent changes nothing'))

  await Promise.all([n2.kill(), n3.kill()])
  await until(async () => (await n1.status()).leader === null)
  await register(n1, { Name: 'db', Port: 1 })
  await running.holds('1 5;')
  await n1.kill()
  n1.start()
  await running.says(/503: this agent has not caught up with a leader/)
  t.equal(read(), '1 5;', safety('an agent that is back alone changes nothing'))
  await cluster.heal()
  await running.holds('1,2,3 5;')
  t.notMatch(read(`${out}.loaded`), /none/, safety('no key was missing on the way'))
}

export async function rights(t: Test, cluster: Cluster): Promise<void> {
  const { file, read, follow, cli, overTcp } = prepare(
    t,
    cluster,
    'rights',
    `${PORTS('db')} {{ secrets.pw | json }}`,
  )
  const n1 = cluster.agent('n1')
  await cli(['access', 'enable'])
  const rules = join(cluster.folder, 'rules.hcl')
  const allowed = '{ policy = "read" }'
  writeFileSync(
    rules,
    `service "db" ${allowed}\nnode_prefix "" ${allowed}\nsecret "pw" ${allowed}\nkey_prefix "a/" ${allowed}\nkey "a/b" { policy = "deny" }\n`,
  )
  await cli(['access', 'policy', 'create', 'db', '--rules', rules])
  const token = async (policy: string): Promise<string> =>
    (await cli(['access', 'token', 'create', '--policy', policy])).trim()
  const [mine, onlooker] = [await token('db'), await token('builtin/global-read-only')]
  const tokenFile = join(cluster.folder, 'token')
  writeFileSync(tokenFile, '00000000-0000-4000-8000-000000000000')
  const running = follow(...overTcp, '--token-file', tokenFile)
  await running.says(/403: ACL not found/)
  t.equal(read(), null, safety('a refused token writes nothing'))
  writeFileSync(tokenFile, mine)
  await running.holds('1,2,3 "Hunter2 two"')

  const status = async (name: string, secret: string, headers = {}) =>
    (await n1.ask(`/api/v1/secret-values/${name}`, { headers: { 'x-consul-token': secret, ...headers } }))
      .status
  const statuses = [
    status('pw', mine),
    status('other', mine),
    status('pw', onlooker),
    status('pw', mine, { 'x-forwarded-for': '192.0.2.1' }),
  ]
  t.strictSame(
    await Promise.all(statuses),
    [200, 403, 403, 403],
    safety('only that secret, and not through a proxy'),
  )
  for (const source of [
    '{{ services.size }}',
    PORTS('shop'),
    '{{ keys_below["a/"] | size }}',
    '{{ keys.pool | default: 1 }}',
    '{{ leases.size }}',
  ]) {
    const other = `${file}.part`
    writeFileSync(other, source)
    const { code, out, err } = await runInProcess([
      'template',
      other,
      '--dry-run',
      ...overTcp,
      '--token-file',
      tokenFile,
    ])
    t.match(
      { code, out, err },
      { code: 1, out: '', err: /:1:4: Permission denied/ },
      safety(`no part of ${source}`),
    )
  }
}
