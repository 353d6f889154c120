// @long: run by `npm run test:long`

import { createServer } from 'node:http'
import { join } from 'node:path'
import type { Test } from 'tap'
import { inspection } from '../providers/docker/fixtures.ts'
import type { AgentProcess } from './agent-process.ts'
import { clusterTest } from './cluster.ts'
import { all, everywhere, sameDocument } from './docker/views.ts'

interface Report {
  readonly containers: readonly {
    readonly name: string
    readonly problems: readonly { readonly message: string }[]
  }[]
}

interface Explained {
  readonly problems: readonly { readonly message: string }[]
}

/** Stands for another host, as the address of this one in all of the test is 127.0.0.1. */
const OTHER = '127.0.0.2'

/** A server that answers 200, or sends those who ask for /away to the other host. Answers the paths that were asked for. */
async function serve(t: Test, host: string, port: number): Promise<string[]> {
  const asked: string[] = []
  const server = createServer((request, response) => {
    asked.push(request.url ?? '')
    if (request.url === '/away') response.writeHead(302, { location: `http://${OTHER}:${port}/` })
    response.end()
  })
  await new Promise<void>((resolve) => server.listen(port, host, resolve))
  t.teardown(() => {
    server.close()
    server.closeAllConnections()
  })
  return asked
}

// Labels and registrations that would send an agent elsewhere, or change the meaning of the document for Traefik.
clusterTest('texts that others wrote lead nowhere else', { nodes: 0 }, async (t, cluster) => {
  const port = await cluster.freePort()
  const asked = await serve(t, '127.0.0.1', port)
  const askedElsewhere = await serve(t, OTHER, port)
  const inspections = new Map<string, object>()
  const socket = join(cluster.folder, 'engine.sock')
  const engine = createServer(({ url = '' }, response) => {
    const name = /containers\/(\w+)/.exec(url)?.[1] ?? ''
    const list = [...inspections.keys()].map((Id) => ({ Id }))
    if (url.includes('/events')) response.flushHeaders()
    else response.end(JSON.stringify(name === '' ? { ApiVersion: '1.44' } : (inspections.get(name) ?? list)))
  }).listen(socket)
  t.teardown(() => engine.close().closeAllConnections())
  const run = (name: string, labels: Readonly<Record<string, string>>) =>
    inspections.set(
      name,
      inspection({
        id: name,
        name,
        ports: { '80/tcp': [`127.0.0.1:${port}`] },
        labels: { 'traefik.enable': 'true', 'constellation.check.interval': '1s', ...labels },
      }),
    )
  run('aimed', { 'constellation.address': OTHER, 'constellation.check.http': '/health' })
  run('moved', { 'constellation.address': OTHER, 'constellation.check.http': '/away' })
  run('split', {
    'constellation.address': OTHER,
    'traefik.http.routers.split.middlewares': 'login,split',
    'traefik.http.middlewares.login.basicauth.users': 'u:h',
    'traefik.http.middlewares.split.headers.customrequestheaders.X': 'a\r\nX-Second: b',
  })
  const proxy = `http://${OTHER}:${port}`
  const env = {
    CONSTELLATION_PROVIDERS_DOCKER: 'true',
    CONSTELLATION_PROVIDERS_DOCKER_SOCKET: socket,
    NODE_USE_ENV_PROXY: '1',
    HTTP_PROXY: proxy,
    http_proxy: proxy,
  }
  await cluster.addFounders(['n1', 'n2'], (name) => (name === 'n2' ? { env } : {}))
  await cluster.start()
  const agent = cluster.agent('n2')

  await t.test('a check that labels define asks this host', async (t) => {
    await everywhere(cluster.agents, 'aimed', 'passing', all('passing', 1))
    await everywhere(cluster.agents, 'moved', 'sent away', ([row]) =>
      (row?.outputs ?? []).some((output) => output.includes('302 Found')),
    )
    t.ok(asked.includes('/health') && asked.includes('/away'))
    t.same(askedElsewhere, [], 'and nobody else')
    const { containers } = await agent.json<Report>('/api/v1/docker')
    const said = `looks at 127.0.0.1:${port}, not at ${OTHER} of constellation.address`
    t.match(containers, [
      { name: 'aimed', problems: [{ message: said }] },
      { name: 'moved' },
      { name: 'split' },
    ])
    t.equal(agent.log().filter(({ level, container }) => level === 40 && container === 'aimed').length, 1)
  })

  await t.test('the document has whole addresses and headers only', async (t) => {
    const odd = ['127.0.0.1/x?y#', 'a b', 'user@localhost']
    for (const [i, Address] of odd.entries()) await register(cluster.agent('n1'), `odd${i}`, Address)
    await register(cluster.agent('n1'), 'last', '[::1]')
    await sameDocument(cluster.agents, 'http://[::1]:8080', true)
    for (const each of cluster.agents) {
      const { text } = await each.ask('/api/v1/traefik')
      const { http } = JSON.parse(text)
      t.same(http.services.aimed.loadBalancer.servers, [{ url: `http://${OTHER}:${port}` }], each.name)
      t.notMatch(text, /X-Second/)
      t.notOk(http.routers.split, 'no router without its middlewares')
      for (const i of odd.keys()) t.same(http.services[`odd${i}`].loadBalancer.servers, [], odd[i])
      t.match((await each.json<Explained>('/api/v1/traefik/explain')).problems, [
        ...['aimed', 'moved'].map((service) => ({ code: 'loopback', service })),
        ...odd.map((address) => ({
          message: `${JSON.stringify(address)} is no IP address and no host name`,
        })),
        { message: 'headers.customrequestheaders.X must be the value of a header: one line' },
        { code: 'loopback', service: 'split' },
      ])
    }
  })
})

async function register(agent: AgentProcess, Name: string, Address: string): Promise<void> {
  const body = JSON.stringify({ Name, Address, Port: 8080, Tags: ['traefik.enable=true'] })
  const answer = await agent.ask('/v1/agent/service/register', { method: 'PUT', body })
  if (answer.status !== 200) throw new Error(`${Address} was answered ${answer.status}: ${answer.text}`)
}
