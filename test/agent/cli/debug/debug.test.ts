import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, statSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import t from 'tap'
import { until } from '../../../until.ts'
import { type LocalNode, localCluster } from '../../local-cluster.ts'
import { runInProcess, startConstellation } from '../run.ts'

/** The files of an archive whose paths match, as tar reads them. */
function read(archive: string, pattern: string): string {
  return execFileSync('tar', ['-xzOf', archive, '--wildcards', `constellation-debug/${pattern}`], {
    encoding: 'utf8',
  })
}

/** Puts a secret wherever users can. */
async function plant(node: LocalNode): Promise<void> {
  await node.run('kv', 'put', 'app/password', 'PLANTED-value')
  await node.run('event', 'fire', 'deploy', 'PLANTED-payload')
  await node.put('/v1/agent/service/register', {
    Name: 'web',
    Port: 80,
    Meta: { login: 'PLANTED-meta' },
    Tags: [
      'traefik.enable=true',
      'traefik.http.middlewares.a.basicauth.users=PLANTED-tag',
      'traefik.http.routers.web.rule=Path(`/a`, `/PLANTED-wrong-label`)',
    ],
    Checks: [
      { CheckID: 'ttl', TTL: '1h', Notes: 'PLANTED-notes' },
      {
        HTTP: `http://u:PLANTED-login@${node.address}/PLANTED-path?a=PLANTED`,
        Header: { A: ['PLANTED'] },
        Interval: '1h',
      },
    ],
  })
  await node.put('/v1/agent/check/fail/ttl?note=PLANTED-output&token=PLANTED-token')
  await node.run('traefik')
}

t.test('a report of two nodes', { timeout: 90_000 }, async (t) => {
  const settings = {
    node: { meta: { login: 'PLANTED-node' } },
    log: { level: 'trace' },
    providers: { traefik: {} },
  }
  const { n1, n2, folder } = await localCluster(t, ['n1', 'n2'], settings)
  await plant(n2)
  await until(async () => (await n2.run('logs', '-n', '9999')).out.includes('PLANTED-wrong-label'))
  const [{ session }] = await until(async () => {
    const leases = JSON.parse((await n1.run('leases', '--json')).out)
    return leases[0].session && leases
  })
  await n1.run('kv', 'get', 'app/password')
  const { secret: token } = await until(async () => {
    const answer = await fetch(`http://${n1.address}/api/v1/access/enable`, { method: 'PUT' })
    return answer.ok && ((await answer.json()) as { secret: string })
  })
  const debug = (...args: string[]) =>
    runInProcess(['debug', ...args], { env: { ...n1.env, CONSTELLATION_HTTP_TOKEN: token } })
  const file = join(folder, 'all.tar.gz')
  t.equal((await fetch(`http://${n1.address}/api/v1/nodes/n2/debug/log?token=PLANTED-token`)).status, 403)
  t.equal(
    (await fetch(`http://${n1.address}/api/v1/debug/profile?duration=1s`, { method: 'PUT' })).status,
    403,
  )
  const { code, out } = await debug('--interval', '0s', '-o', file)
  t.equal(code, 0)
  t.notMatch(out, 'missing')
  t.ok(out.startsWith(read(file, 'contents.txt')), 'it says what is inside')
  t.equal(statSync(file).mode & 0o777, 0o600)
  t.equal(read(file, 'keys.tsv'), 'BYTES\tKEY\n13\t"app/password"\n')
  for (const name of ['n1', 'n2']) {
    t.has(JSON.parse(read(file, `${name}/config.json`)), { values: { 'node.name': name } })
    t.has(JSON.parse(read(file, `${name}/status.json`)), { node: name })
    t.match(read(file, `${name}/log.jsonl`), `agent ${name} is up`)
    t.match(read(file, `${name}/metrics-2.txt`), `node="${name}"`)
  }
  t.has(JSON.parse(read(file, 'n2/services.json')), [{ name: 'web' }])
  const lines = read(file, '*').split('\n')
  const clusterKey = readFileSync(join(folder, 'cluster.key'), 'utf8')
  for (const secret of ['PLANTED', btoa('PLANTE'), clusterKey, token, session, process.env.PATH]) {
    t.strictSame(
      lines.filter((line) => line.includes(secret)),
      [],
    )
  }
  t.match(await n1.run('debug', '-o', file), { code: 1, err: 'it exists' })
  t.match(await n1.run('debug', '-o', join(folder, 'no/such')), { code: 1, err: 'cannot write' })

  await n2.stop()
  // Other test files share this process and its heap.
  const usage = { ...process.memoryUsage(), heapUsed: 0 }
  t.capture(process, 'memoryUsage', () => usage)
  const rest = join(folder, 'rest.tar.gz')
  t.match(await debug('--interval', '0s', '--profile', '100ms', '-o', rest), {
    code: 0,
    out: /^missing from n2: /m,
  })
  t.match(JSON.parse(read(rest, 'n1/agent.cpuprofile')), { nodes: Array, samples: Array })
  t.match(read(rest, 'keys.tsv'), 'app/password', 'without a quorum too')
})

t.test('Ctrl-C keeps what has come, and the name of a node stays inside the archive', async (t) => {
  let hangs = false
  const server = createServer(({ url = '' }, response) => {
    if (url === '/api/v1/nodes') response.end('[{"id":"a","name":"../up","status":"alive"}]')
    else if (url.endsWith('/log')) response.end('{"text":"new\\n","earlier":1}')
    else if (url.endsWith('page=1')) response.end('{"text":"old\\n","earlier":0}')
    else if (url.endsWith('page=0')) hangs = true
    else response.end('{"text":"","node":"a"}')
  }).listen(0, '127.0.0.1')
  t.teardown(() => server.close())
  await once(server, 'listening')
  const file = join(t.testdir(), 'cut.tar.gz')
  const run = startConstellation([
    'debug',
    '-o',
    file,
    '--http-addr',
    `127.0.0.1:${(server.address() as AddressInfo).port}`,
  ])
  await until(() => hangs)
  run.signal('SIGINT')
  t.match(await run.ended, { code: 0, out: 'missing from ../up: log.jsonl: stopped' })
  t.equal(read(file, '_._up/log.jsonl'), 'old\nnew\n')
})
