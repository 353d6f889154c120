import { once } from 'node:events'
import { type AddressInfo, createServer as createTcpServer, type Server } from 'node:net'
import { createServer } from 'node:tls'
import t, { type Test } from 'tap'
import { handshaker } from '../../../../providers/certificates/health/handshake.ts'
import { makeCa } from '../test-ca.ts'

const signal = new AbortController().signal
const ca = makeCa('Trust, Inc.')

async function listen(t: Test, server: Server) {
  server.on('connection', (socket) => t.teardown(() => void socket.destroy()))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => void server.close())
  return { host: '127.0.0.1', port: (server.address() as AddressInfo).port }
}

t.test('name and chain are judged apart', async (t) => {
  const { chain, key, certificate } = ca.issue(['*.site.test'])
  const at = await listen(t, createServer({ cert: chain, key }))
  const { fingerprint, issuer, notAfter } = certificate
  t.equal(issuer, 'Trust, Inc. Intermediate')
  const shake = handshaker([ca.root])
  t.has(await shake(at, 'app.site.test', signal), {
    fingerprint,
    issuer,
    notAfter,
    fits: true,
    chainError: null,
  })
  t.has(await shake(at, 'a.b.site.test', signal), { fits: false, chainError: null })
  t.has(await handshaker([])(at, 'app.site.test', signal), {
    fits: true,
    chainError: 'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  })
})

t.test('a server without TLS, and one that is silent, give no certificate', async (t) => {
  const shake = handshaker([])
  const plain = await listen(
    t,
    createTcpServer((socket) => socket.on('error', () => {}).end('HTTP/1.1 400 Bad Request\r\n\r\n')),
  )
  t.has(await shake(plain, 'app.test', signal), { kind: 'failed' })
  const stop = new AbortController()
  const silent = await listen(
    t,
    createTcpServer((socket) => socket.once('data', () => stop.abort())),
  )
  t.strictSame(await shake(silent, 'app.test', stop.signal), { kind: 'failed', why: 'out of time' })
})
