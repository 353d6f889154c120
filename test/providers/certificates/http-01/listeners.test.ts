import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { networkInterfaces } from 'node:os'
import t, { type Test } from 'tap'
import { ChallengeListeners } from '../../../../providers/certificates/http-01/listeners.ts'
import { httpRequest } from '../../../../runtime/http-request.ts'
import { until } from '../../../until.ts'

const PATH = '/.well-known/acme-challenge/'
const HAS_IPV6 = Object.values(networkInterfaces()).some((entries) =>
  entries?.some(({ address }) => address === '::1'),
)

function made(t: Test, port = 0) {
  const answerTo = (token: string) => (token === 'open' ? 'open.key' : undefined)
  const listeners = new ChallengeListeners({ answerTo, port: () => port, now: () => 7 })
  t.teardown(() => listeners.close())
  return listeners
}

const ask = (url: string, method = 'GET') =>
  httpRequest(url, { method, bytesMax: 1000 }).then(
    ({ status, text }) => (status === 200 ? text : status),
    ({ code }) => code,
  )

t.test('it listens only while a challenge is open, and serves only that', async (t) => {
  const listeners = made(t)
  t.equal(listeners.urlAt('127.0.0.1'), null)
  listeners.open()
  await until(() => listeners.listeningAt === 7, { why: 'it listens before the next poll' })
  const url = listeners.urlAt('127.0.0.1')
  t.equal(await ask(`${url}${PATH}open`), 'open.key')
  for (const path of [`${PATH}other`, PATH, '/open', '/api/v1/status'])
    t.equal(await ask(url + path), 404, path)
  t.equal(await ask(`${url}${PATH}open`, 'POST'), 404)
  listeners.close()
  t.equal(listeners.urlAt('127.0.0.1'), null)
  t.equal(await ask(`${url}${PATH}open`), 'ECONNREFUSED')
})

t.test('a poller over IPv6 gets a URL with brackets', { skip: !HAS_IPV6 && 'needs ::1' }, async (t) => {
  const listeners = made(t)
  listeners.open()
  const url = await until(() => listeners.urlAt('::1'))
  t.match(url, /^http:\/\/\[::1\]:\d+$/)
  t.equal(await ask(`${url}${PATH}open`), 'open.key')
})

t.test('a port that is taken is told, and tried again with the next challenge', async (t) => {
  const other = createServer().listen(0, '127.0.0.1')
  await once(other, 'listening')
  const { port } = other.address() as AddressInfo
  const listeners = made(t, port)
  listeners.open()
  listeners.urlAt('127.0.0.1')
  t.equal(await until(() => listeners.failure), `cannot listen at 127.0.0.1:${port} (EADDRINUSE)`)
  await once(other.close(), 'close')
  listeners.open()
  t.equal(await until(() => listeners.urlAt('127.0.0.1')), `http://127.0.0.1:${port}`)
  t.equal(listeners.failure, null)
})
