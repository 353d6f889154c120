import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import {
  type AddressInfo,
  connect,
  createServer as createTcpServer,
  type Server,
  type Socket,
} from 'node:net'
import { join } from 'node:path'
import type { Test } from 'tap'
import { tempDir } from '../../discovery/temp-dir.ts'

/** Listens on loopback, or on a Unix socket, until the test ends. Answers the port. */
export async function listen(t: Test, server: Server, path?: string): Promise<number> {
  const sockets: Socket[] = []
  server.on('connection', (socket) => sockets.push(socket.on('error', () => undefined)))
  t.teardown(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  await once(server.listen(path === undefined ? { host: '127.0.0.1', port: 0 } : { path }), 'listening')
  return (server.address() as AddressInfo).port
}

/** A web server whose answer the test changes. */
export async function webServer(t: Test, answer: string | RequestListener) {
  const fake = { url: '', answer, requests: 0 }
  const server = createServer((request, response) => {
    fake.requests += 1
    if (request.method !== 'GET' || request.url !== '/ask?token=secret') response.writeHead(404).end()
    else if (typeof fake.answer === 'string') response.end(fake.answer)
    else fake.answer(request, response)
  })
  fake.url = `http://127.0.0.1:${await listen(t, server)}/ask?token=secret`
  return fake
}

/** An answer of /cdn-cgi/trace. */
export function trace(warp: string): string {
  return `fl=1f1\nh=trace.example\nip=198.51.100.9\nuag=warp=on\ncolo=AMS\nwarp=${warp}\ngateway=off\n`
}

/** The status of a tailscaled that is well, with these changes. */
export function tailscaleStatus(top: object = {}, self: object = {}): string {
  const TailscaleIPs = ['100.64.0.7', 'fd7a:115c:a1e0::7']
  const Self = { TailscaleIPs, Online: true, ...self }
  return JSON.stringify({ BackendState: 'Running', TailscaleIPs, Health: null, Self, Peer: null, ...top })
}

/** While the coordination server is away, tailscaled keeps its state and addresses, and at first has no warning. */
export const WITHOUT_CONTROL_PLANE = tailscaleStatus({}, { Online: false })

/** The LocalAPI. Like the real one, it refuses other hosts and whatever a browser would send. */
export async function tailscaled(t: Test) {
  const fake = { socket: join(tempDir(t), 'ts.sock'), status: tailscaleStatus() }
  const server = createServer(({ method, url, headers }, response) => {
    if (headers.host !== 'local-tailscaled.sock' || headers.origin || headers.referer)
      response.writeHead(403).end()
    else if (`${method} ${url}` !== 'GET /localapi/v0/status?peers=false') response.writeHead(404).end()
    else response.end(fake.status)
  })
  await listen(t, server, fake.socket)
  return fake
}

/** A SOCKS5 proxy that knows one name, `trace.example`, and takes it for loopback. Answers its port. */
export function socksProxy(t: Test): Promise<number> {
  const wanted = Buffer.from('\x05\x01\x00\x03\x0dtrace.example')
  const reply = (code: number) => Buffer.from([5, code, 0, 1, 0, 0, 0, 0, 0, 0])
  const server = createTcpServer((client) =>
    client.once('data', (greeting: Buffer) => {
      if (!greeting.equals(Buffer.from([5, 1, 0]))) return void client.destroy()
      client.write(Buffer.from([5, 0]))
      client.once('data', (request: Buffer) => {
        if (!request.subarray(0, -2).equals(wanted)) return void client.end(reply(4))
        client.write(reply(0))
        const far = connect(request.readUInt16BE(wanted.length), '127.0.0.1').on('error', () =>
          client.destroy(),
        )
        client.pipe(far).pipe(client)
      })
    }),
  )
  return listen(t, server)
}
