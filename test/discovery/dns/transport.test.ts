import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import t from 'tap'
import { overTcp, overUdp } from '../../../discovery/dns/transport.ts'

const host = '127.0.0.1'
const request = Buffer.from('request')

t.test('a lost datagram is sent again, and the signal ends the wait', async (t) => {
  const server = createSocket('udp4')
  t.teardown(() => void server.close())
  await once(server.bind(0, host), 'listening')
  const address = { host, port: server.address().port }
  let received = 0
  server.on('message', (_, from) => {
    if (++received === 2) for (const text of ['other', 'response']) server.send(text, from.port, host)
  })
  const isResponse = (message: Buffer) => String(message) === 'response'
  const signal = AbortSignal.timeout(10_000)
  t.equal(String(await overUdp(address, request, { signal, isResponse, resendMs: 10 })), 'response')

  const stop = new AbortController()
  const unanswered = overUdp(address, request, { signal: stop.signal, isResponse })
  stop.abort(new Error('stopped'))
  await t.rejects(unanswered, { message: 'stopped' })
})

t.test('a connection that closes within a message gives no response', async (t) => {
  const server = createServer((socket) => socket.once('data', () => socket.end(Buffer.from([0, 9, 1]))))
  t.teardown(() => void server.close())
  await once(server.listen(0, host), 'listening')
  const { port } = server.address() as AddressInfo
  t.equal(await overTcp({ host, port }, request, AbortSignal.timeout(10_000)), null)
})
