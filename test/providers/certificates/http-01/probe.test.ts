import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import t, { type Test } from 'tap'
import type { TraefikEntrance } from '../../../../providers/certificates/http-01/fetch-token.ts'
import { probeTraefik, type TraefikLocation } from '../../../../providers/certificates/http-01/probe.ts'

async function entrance(t: Test, answer: RequestListener): Promise<TraefikEntrance> {
  const server = createServer(answer).listen(0, '127.0.0.1')
  t.teardown(() => void server.close().closeAllConnections())
  await once(server, 'listening')
  const place = { host: '127.0.0.1', port: (server.address() as AddressInfo).port }
  return { http: place, https: place }
}

const look = (kind: TraefikLocation['kind'], ...entrances: TraefikEntrance[]) =>
  probeTraefik(
    { kind, entrances },
    [{ name: 'a.example.test', token: 't', keyAuthorization: 't.key' }],
    AbortSignal.timeout(20_000),
  )
const redirectTo =
  (location: string): RequestListener =>
  (_, response) =>
    response.writeHead(302, { location }).end()
const nginx: RequestListener = (_, response) =>
  response.writeHead(404, { server: 'nginx' }).end('x'.repeat(100_000))

t.test('a redirect changes the name that is asked for, and never the address', async (t) => {
  const hosts: unknown[] = []
  const www = await entrance(t, (request, response) => {
    if (hosts.push(request.headers.host) === 1)
      redirectTo(`http://www.example.test${request.url}`)(request, response)
    else response.end('t.key\n')
  })
  t.equal(await look('set', www), 'served')
  t.same(hosts, ['a.example.test', 'www.example.test'])

  let calls = 0
  const other = await entrance(t, (_, response) => response.end(String(++calls)))
  const away = await entrance(t, redirectTo(`http://127.0.0.1:${other.http.port}/`))
  t.match(await look('set', away), { code: 'challenge-redirect-fails', seen: /only to ports 80 and 443/ })
  t.equal(calls, 0)
})

t.test('redirects that do not end, or lead to no HTTP, are a fault', async (t) => {
  t.match(await look('set', await entrance(t, redirectTo('/again'))), { seen: /do not end/ })
  for (const location of ['ftp://a.example.test/', 'http://['])
    t.match(await look('set', await entrance(t, redirectTo(location))), { code: 'challenge-redirect-fails' })
})

t.test('another server is named, unless Traefik is found too or may be behind it', async (t) => {
  const other = await entrance(t, nginx)
  t.match(await look('local', other), { code: 'challenge-intercepted', seen: /404 from the server "nginx"/ })
  t.equal(await look('remote', other), 'unseen')
  t.equal(await look('local', other, await entrance(t, (_, response) => response.end('t.key'))), 'served')
  const swallowing = await entrance(t, (_, response) => response.writeHead(404).end())
  t.match(await look('remote', other, swallowing), { code: 'challenge-swallowed' })
})
