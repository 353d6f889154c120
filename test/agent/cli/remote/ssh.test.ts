// @long: run by `npm run test:long`

import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer, type RequestListener } from 'node:http'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { ApiClient } from '../../../../agent/cli/api-client.ts'
import { parseSshHosts } from '../../../../agent/cli/remote/hosts.ts'
import { SshTransport } from '../../../../agent/cli/remote/transport.ts'
import { SSH_USER_HEADER } from '../../../../agent/process/service-socket.ts'
import { isRunning } from '../../../../runtime/is-running.ts'
import { reservePorts } from '../../../real/ports.ts'
import { until } from '../../../until.ts'
import { localCluster } from '../../local-cluster.ts'
import { constellation, runInProcess } from '../run.ts'
import { LACKS_SSHD, SshHosts } from './ssh-hosts.ts'

const options = { skip: LACKS_SSHD, timeout: 120_000 }

/** Starts a server in the place of the agent of each host, and returns a client for all of them. */
async function clientOf(
  t: Test,
  hosts: SshHosts,
  agents: Readonly<Record<string, RequestListener>>,
  unready: string[] = [],
) {
  const servers = Object.entries(agents).map(([name, answer]) =>
    createServer((request, response) =>
      request.url === '/readyz'
        ? response.writeHead(unready.includes(name) ? 503 : 200).end()
        : answer(request, response),
    ).listen(hosts.socketOf(name)),
  )
  const ssh = new SshTransport(parseSshHosts(Object.keys(agents).join(), 'test'), {
    env: hosts.env,
    note() {},
  })
  t.teardown(() => {
    ssh.close()
    for (const server of servers) server.close().closeAllConnections()
  })
  return { api: new ApiClient(ssh, 'test'), servers }
}

t.test(
  'a command passes a dead host and a stopped agent, needs no token, and is audited with its user',
  options,
  async (t) => {
    const hosts = new SshHosts(t)
    const socket = hosts.socketOf('n1')
    const ports = reservePorts()
    t.teardown(() => ports.release())
    const { n1 } = await localCluster(t, ['n1'], {
      http: { listen: `127.0.0.1:${await ports.next()}`, socket },
    })
    const onHost = (...args: string[]) => runInProcess([...args, '--http-addr', `unix://${socket}`])
    await onHost('access', 'enable')
    t.match(
      await constellation(['kv', 'put', 'a', '-', '--ssh', 'off,idle,n1'], { env: hosts.env, input: 'b' }),
      {
        code: 0,
        out: /^written: a\n$/,
        err: /off: ssh could not log in; idle: its agent is not running.*; using n1/,
      },
    )
    await until(() => !hosts.logins.some(({ pid }) => isRunning(pid)), { why: 'the relays end' })
    await new ApiClient(n1.address, 'test').send('/v1/kv/a', {
      method: 'PUT',
      headers: { [SSH_USER_HEADER]: 'eve' },
    })
    t.match(JSON.parse((await onHost('audit', '--match', '/v1/kv/a', '--json')).out).entries, [
      { from: `ssh:${userInfo().username}`, outcome: 'ok' },
      { from: '127.0.0.1', outcome: 'denied' },
    ])
  },
)

t.test(
  'one login carries concurrent requests, bulk in both directions, and streams that end early',
  options,
  async (t) => {
    const hosts = new SshHosts(t)
    const abandoned = Promise.withResolvers<unknown>()
    const { api } = await clientOf(t, hosts, {
      n1(request, response) {
        if (request.url === '/echo') return void request.pipe(response)
        response.write(Buffer.alloc(8_000_000))
        abandoned.resolve(once(response, 'close'))
      },
    })
    const stop = new AbortController()
    await api.stream('/unread', { signal: stop.signal })
    const bodies = [20_000_000, ...Array(30).keys()].map((bytes) => randomBytes(bytes))
    const intact = bodies.map(async (body) => body.equals(await api.expect('/echo', { method: 'PUT', body })))
    t.same(
      await Promise.all(intact),
      bodies.map(() => true),
    )
    stop.abort()
    await abandoned.promise
    t.equal(hosts.logins.length, 1)
  },
)

t.test(
  'a lost read and an unsent write go to the next host, but a write that was sent does not',
  options,
  async (t) => {
    const hosts = new SshHosts(t)
    const seen: string[] = []
    const agent =
      (name: string, fatal: string): RequestListener =>
      ({ url }, response) => {
        seen.push(`${name} ${url}`)
        if (url === fatal) process.kill(Number(hosts.logins.at(-1)?.pid), 'SIGKILL')
        else response.end()
      }
    const { api, servers } = await clientOf(t, hosts, {
      n1: agent('n1', '/read'),
      n2: agent('n2', ''),
      n3: agent('n3', '/sent'),
    })
    await api.expect('/read')
    servers[1]?.close()
    await api.expect('/unsent', { method: 'PUT' })
    await t.rejects(api.expect('/sent', { method: 'PUT' }), {
      message: /ssh:\/\/n3 .*a write may still have been done/,
    })
    t.same(seen, ['n1 /read', 'n2 /read', 'n3 /unsent', 'n3 /sent'])
  },
)

for (const [unready, expected] of [
  [['n1'], 'n2'],
  [['n1', 'n2'], 'n1'],
])
  t.test(`${expected} is asked while the agents of ${unready} are not ready`, options, async (t) => {
    const agent = (name) => (_, response) => response.end(name)
    const { api } = await clientOf(
      t,
      new SshHosts(t),
      { n1: agent('n1'), n2: agent('n2'), off: agent('off') },
      unready,
    )
    t.equal(String(await api.expect('/name')), expected)
  })

t.test('a command about a host runs there, with its words intact', options, async (t) => {
  const { env, folder } = new SshHosts(t)
  const file = join(folder, 'n2.yaml')
  const more = join(folder, `it's $HOME; "more".yaml`)
  writeFileSync(file, `data_dir: ${folder}/data\n`)
  writeFileSync(more, 'log: { level: debug }\n')
  t.match(await constellation(['--ssh', 'n2', 'config', 'merge', more], { env }), {
    code: 0,
    err: /running on n2/,
  })
  t.match(readFileSync(file, 'utf8'), /level: debug/)
})
