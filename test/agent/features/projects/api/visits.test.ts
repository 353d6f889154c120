import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import t from 'tap'
import { visitFaultOf } from '../../../../../agent/features/projects/api/visits.ts'

t.test('only the errors of a gateway, and silence, are faults of a route', async (t) => {
  const server = createServer(({ url = '', headers }, response) => {
    if (url === '/silent') return
    const status = headers.host === 'shop.example.com' ? Number(url.slice(1)) : 502
    response.writeHead(status).end('a long page '.repeat(1000))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const ask = (path: string | number, timeoutMs = 30_000) =>
    visitFaultOf(
      `http://shop.example.com/${path}`,
      new AbortController().signal,
      { http: port, https: port },
      timeoutMs,
    )
  for (const status of [200, 302, 401, 404, 500]) t.equal(await ask(status), null, `${status} is an answer`)
  for (const status of [502, 503, 504]) t.equal(await ask(status), `answers ${status}`)
  t.equal(await ask('silent', 100), 'does not answer within 0.1 s')
  server.closeAllConnections()
  await once(server.close(), 'close')
  t.equal(await ask(200), undefined, 'a Traefik on other ports cannot be asked')
})
