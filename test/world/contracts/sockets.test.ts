import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import http from 'node:http'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import t from 'tap'
import { outcome, sameInBoth } from './contract.ts'

const LOOPBACK = '127.0.0.1'

async function listening<Kind extends ReturnType<typeof createServer>>(server: Kind) {
  await once(server.listen(0, LOOPBACK), 'listening')
  return Object.assign(server, { port: (server.address() as AddressInfo).port })
}

/** Both ends of a connection. */
async function pair(options = {}): Promise<[Socket, Socket]> {
  const server = await listening(createServer(options))
  const client = connect({ port: server.port, host: LOOPBACK, ...options })
  const [[accepted]] = await Promise.all([once(server, 'connection'), once(client, 'connect')])
  server.close()
  return [client, accepted]
}

/** What a socket emits until it closes. */
function eventsOf(socket: Socket): Promise<string[]> {
  const seen: string[] = []
  socket.on('data', (chunk) => seen.push(`data ${chunk}`)).on('end', () => seen.push('end'))
  socket.on('error', (error: NodeJS.ErrnoException) => seen.push(`error ${error.code}`))
  return new Promise((resolve) => socket.on('close', (hadError) => resolve([...seen, `close ${hadError}`])))
}

const ENDINGS: Record<string, (socket: Socket) => unknown> = {
  'an end': (socket) => socket.end('bye').resume(),
  'a destroy': (socket) => socket.destroy(),
  'a reset': (socket) => socket.resetAndDestroy(),
}
for (const [name, end] of Object.entries(ENDINGS)) {
  t.test(`what the peer sees of ${name}`, async (t) => {
    await sameInBoth(t, async () => {
      const [client, accepted] = await pair()
      end(accepted)
      return eventsOf(client)
    })
  })
}

t.test('a half-open connection still carries the answer, and both ends know their addresses', async (t) => {
  await sameInBoth(t, async () => {
    const [client, accepted] = await pair({ allowHalfOpen: true })
    const addresses = [
      accepted.remoteAddress,
      accepted.remoteFamily,
      accepted.remotePort === client.localPort,
    ]
    client.end('question')
    await once(accepted.resume(), 'end')
    accepted.end('answer')
    return [addresses, await eventsOf(client), client.bytesRead]
  })
})

t.test('a writer waits for a reader that has paused, and an idle socket times out', async (t) => {
  await sameInBoth(t, async () => {
    const [client, accepted] = await pair()
    for (let count = 0; count < 64; count++) client.write(Buffer.alloc(1 << 20))
    client.end()
    await once(accepted.setTimeout(30), 'timeout')
    const wasHeld = client.writableLength > 0
    let bytes = 0
    for await (const chunk of accepted) bytes += chunk.length
    return [wasHeld, bytes, await eventsOf(client)]
  })
})

t.test('a port or a socket file that is taken, or that nobody serves', async (t) => {
  await sameInBoth(t, async () => {
    const server = await listening(createServer())
    const path = join(tmpdir(), `contract-${process.pid}.sock`)
    const onFile = createServer((socket) => socket.end('hello'))
    await once(onFile.listen(path), 'listening')
    const taken = [
      await outcome(() => once(createServer().listen(server.port, LOOPBACK), 'listening')),
      await outcome(() => once(createServer().listen(path), 'listening')),
      await text(connect(path)),
    ]
    await Promise.all([once(server.close(), 'close'), once(onFile.close(), 'close')])
    return [
      taken,
      existsSync(path),
      await eventsOf(connect(server.port, LOOPBACK)),
      await eventsOf(connect(path)),
    ]
  })
})

t.test('HTTP reuses a connection, and a client sees an answer that breaks off', async (t) => {
  await sameInBoth(t, async () => {
    const ports = new Set()
    const server = await listening(
      http.createServer(async (request, response) => {
        ports.add(request.socket.remotePort)
        if (request.url === '/broken') response.write('half', () => response.destroy())
        else response.end(await text(request))
      }),
    )
    const agent = new http.Agent({ keepAlive: true })
    const post = async (path: string) => {
      const [response] = await once(
        http.request({ host: LOOPBACK, port: server.port, path, agent, method: 'POST' }).end(path),
        'response',
      )
      return text(response)
    }
    const seen = [await post('/a'), await post('/b'), ports.size, await outcome(() => post('/broken'))]
    await once(server.close(), 'close')
    return seen
  })
})

t.test('a datagram names its sender', async (t) => {
  await sameInBoth(t, async () => {
    await using receiver = createSocket('udp4')
    await using sender = createSocket('udp4')
    await once(receiver.bind(0, LOOPBACK), 'listening')
    sender.send('ping', receiver.address().port, LOOPBACK)
    const [message, { port, ...from }] = await once(receiver, 'message')
    return [String(message), from, port === sender.address().port]
  })
})
