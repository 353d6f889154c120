import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import type { Faults, RequestKind } from './faults.ts'

export interface Asked {
  readonly method: string
  readonly url: URL
  readonly headers: IncomingHttpHeaders
  readonly body: string
}

export interface Reply {
  readonly status: number
  readonly headers?: Readonly<Record<string, string>>
  readonly json?: unknown
}

interface Service {
  kindOf(asked: Asked): RequestKind
  answer(asked: Asked): Reply
}

/** Serves JSON with faults, on loopback unless it is in a simulated world. A 429 asks for a pause of one second. */
export async function startHttpServer(
  faults: Faults,
  service: Service,
  address = '127.0.0.1',
): Promise<{ url: string; stop(): void }> {
  const server = createServer({ keepAliveTimeout: 120_000 }, async (request, response) => {
    const body = await text(request).catch(() => null)
    if (body === null) return
    const asked = {
      method: request.method ?? '',
      url: new URL(request.url ?? '', 'http://127.0.0.1'),
      headers: request.headers,
      body,
    }
    await faults.pass(service.kindOf(asked), async (fault) => {
      if (fault === 'rate-limit') return void response.writeHead(429, { 'retry-after': '1' }).end()
      if (fault === 'error') return void response.writeHead(503).end('<html>Try later</html>')
      const { status, headers, json } = service.answer(asked)
      const whole = JSON.stringify(json) ?? ''
      if (fault === 'lose-answer' || (fault === 'break-off' && whole === '')) return void response.destroy()
      response.writeHead(status, { 'content-type': 'application/json', ...headers })
      response.end(fault === 'break-off' ? whole.slice(0, whole.length >> 1) : whole)
    })
  })
  await once(server.listen(0, address), 'listening')
  return {
    url: `http://${address}:${(server.address() as AddressInfo).port}`,
    stop: () => server.close().closeAllConnections(),
  }
}
