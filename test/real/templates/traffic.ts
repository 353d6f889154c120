import { readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Test } from 'tap'
import { until } from '../../until.ts'
import type { Cluster } from '../cluster.ts'
import { type Running, runCommand, startCommand } from '../command.ts'
import { ask } from '../http.ts'
import { register } from './following.ts'
import { caddy, haproxy, nginx } from './proxies.ts'

const HOST = 'shop.example'
const TAGS = [`proxy.host=${HOST}`]
/** Between the requests of one visitor. */
const PACE_MS = 20

/** The shipped templates in the real proxies on n1, with a visitor each, while instances on n2 and n3 come, fail and move. */
export async function traffic(t: Test, cluster: Cluster): Promise<void> {
  const [n1, n2, n3] = [cluster.agent('n1'), cluster.agent('n2'), cluster.agent('n3')]
  const running: Running[] = []
  let isVisited = true
  t.teardown(async () => {
    isVisited = false
    for (const each of running) each.signal('SIGTERM')
    await Promise.all(running.map(({ ended }) => ended))
  })
  const backend = async (name: string) => {
    const port = await cluster.freePort()
    const server = createServer((_, response) => response.end(name)).listen(port, '127.0.0.1')
    const stop = (): void => server.close().closeAllConnections()
    t.teardown(stop)
    return { port, stop }
  }
  const start = async (make: typeof nginx) => {
    const port = await cluster.freePort()
    const proxy = make(cluster.folder, port)
    const file = join(cluster.folder, `${proxy.name}.liquid`)
    writeFileSync(file, proxy.template)
    const options = { env: proxy.env, timeoutMs: 200_000 }
    const args = [
      'template',
      file,
      '--out',
      proxy.out,
      '--http-addr',
      `127.0.0.1:${n1.ports.http}`,
      ...proxy.checkOptions,
    ]
    t.match(await runCommand(cluster.program, [...args, '--once'], options), { code: 0 })
    const server = startCommand(proxy.name, proxy.serve.slice(1), options)
    running.push(server)
    const visit = (host = HOST) => ask(port, '/', { headers: { host }, timeoutMs: 20_000 })
    t.equal(
      (await until(() => visit(), { why: server.err })).status,
      404,
      `${proxy.name} runs without services`,
    )
    const follower = startCommand(cluster.program, [...args, '--', ...proxy.reload], options)
    running.unshift(follower)
    return { ...proxy, visit, follower, server, answers: [] as string[] }
  }
  const proxies = [await start(nginx), await start(haproxy), await start(caddy)]
  const visitors = proxies.map(async ({ visit, answers }) => {
    for (; isVisited; await sleep(PACE_MS))
      answers.push(
        await visit().then(
          ({ status, text }) => (status === 200 ? text : `${status}`),
          (error) => error.code,
        ),
      )
  })
  /** Waits until the last 20 answers of each proxy are exactly these. */
  const answeredBy = async (...names: string[]): Promise<void> => {
    for (const { name, answers, follower } of proxies) {
      const from = answers.length
      const last = () => [...new Set(answers.slice(-20))].sort().join()
      await until(() => answers.length > from + 20 && last() === names.join(), {
        why: () => [name, last(), follower.err()],
      })
    }
  }
  const gone = (port: number) =>
    until(() => proxies.every(({ out }) => !readFileSync(out, 'utf8').includes(`:${port}`)))

  const [a, b, c] = [await backend('a'), await backend('b'), await backend('c')]
  await register(n2, { ID: 'a', Name: 'shop', Port: a.port, Tags: TAGS })
  await register(n2, { Name: 'private', Port: c.port })
  await answeredBy('a')
  for (const { answers } of proxies) answers.length = 0
  await register(n3, {
    Name: 'x"; }\n{ $y #',
    ID: 'x',
    Port: c.port,
    Tags: ['proxy.host=a";\n}', 'proxy.host=odd.example'],
  })
  const check = { TCP: `127.0.0.1:${b.port}`, Interval: '1s' }
  await register(n3, { ID: 'b', Name: 'shop', Port: b.port, Tags: TAGS, Check: check })
  await answeredBy('a', 'b')
  const before = proxies.map(({ answers }) => answers.length)
  b.stop()
  await gone(b.port)
  await answeredBy('a')
  for (const [at, { name, answers }] of proxies.entries()) {
    // One request may be under way when the instance dies, and one may be tried again while the proxy reloads.
    const lost = answers.splice(before[at] ?? 0).filter((each) => !['a', 'b'].includes(each))
    t.ok(lost.length <= 2, `${name} tries another instance: ${lost.length} lost`)
  }
  await register(n3, { ID: 'a', Name: 'shop', Port: c.port, Tags: TAGS })
  await answeredBy('a', 'c')
  await n2.ask('/v1/agent/service/deregister/a', { method: 'PUT' })
  await answeredBy('c')
  for (const { name, answers, visit, server } of proxies) {
    // A server that is reloaded may close a connection that it has accepted and not read yet.
    const cut = answers.filter((each) => each === 'ECONNRESET').length
    t.comment(`${name}: ${answers.length} requests, ${cut} cut`)
    t.strictSame(
      answers.filter((each) => !['a', 'b', 'c', 'ECONNRESET'].includes(each)),
      [],
      `${name} served its visitor`,
      {
        log: server
          .err()
          .split('\n')
          .filter((line) => /error/i.test(line)),
      },
    )
    t.equal((await visit('odd.example')).text, 'c')
    t.equal((await visit('private')).status, 404, 'a service that does not ask is not published')
  }
  await n3.ask('/v1/agent/service/deregister/a', { method: 'PUT' })
  await answeredBy('503')
  isVisited = false
  await Promise.all(visitors)
  for (const { name, follower, server } of proxies) {
    t.notMatch(follower.err(), /the (check|command) (ended|did not|was)/, `no reload of ${name} failed`)
    t.notMatch(server.err(), /\[emerg\]|Loading failure|Failed to load/i)
  }
}
