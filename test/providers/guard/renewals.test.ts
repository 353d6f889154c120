import { randomBytes, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import { LEASE_LABEL } from '../../../providers/guard/files.ts'
import { answerRenewal, askForRenewal } from '../../../providers/guard/renewal-wire.ts'
import { GuardRenewals } from '../../../providers/guard/renewals.ts'

const KEY = randomBytes(32)
const ORDER = {
  ...{
    session: randomUUID(),
    leases: ['project/shop', 'project/wiki'],
    key: KEY.toString('hex'),
    greeting: '',
  },
  ...{ peers: [{ host: '127.0.0.1', port: 1 }], stopMs: 8000, killMs: 9000, afterMs: 2000, untilMs: 40_000 },
}

/** Asks a real socket, whose other end is `serve`. Returns the leases that count as renewed. */
async function ask(t, serve, order = ORDER) {
  const server = createServer((socket) => serve(socket.on('error', () => {}))).listen(0, '127.0.0.1')
  t.teardown(() => server.close())
  await once(server, 'listening')
  return askForRenewal(order, { host: '127.0.0.1', port: server.address().port }, AbortSignal.timeout(5000))
}

t.test('a key renews only its own session, and only the leases that this still holds', async (t) => {
  const renewed = []
  const answerer = {
    keysOf: (session) => [randomBytes(32), session === ORDER.session ? KEY : randomBytes(32)],
    renew: async (session) => renewed.push(session) && ['project/wiki', 'project/other'],
  }
  const serve = (socket) => answerRenewal(socket, answerer)
  t.same(await ask(t, serve), ['project/wiki'])
  t.same(await ask(t, serve, { ...ORDER, session: randomUUID() }), [])
  t.same(await ask(t, serve, { ...ORDER, key: randomBytes(32).toString('hex') }), [])
  t.same(renewed, [ORDER.session])
})

t.test('an answer that was recorded earlier earns no time', async (t) => {
  const recorded = []
  const record = (socket) => {
    for (const method of ['write', 'end']) {
      const send = socket[method].bind(socket)
      socket[method] = (bytes) => recorded.push(bytes ?? Buffer.alloc(0)) && send(bytes)
    }
    return answerRenewal(socket, { keysOf: () => [KEY], renew: async () => ORDER.leases })
  }
  t.same(await ask(t, record), ORDER.leases)
  t.same(await ask(t, (socket) => socket.resume().end(Buffer.concat(recorded))), [])
})

t.test('what the guard has earned ends with the order of its agent', async (t) => {
  const deadline = { bootId: 'b', stopAtMs: 8000, killAtMs: 9000, containers: [] }
  const running = [{ id: 'a', name: 'a', labels: { [LEASE_LABEL]: 'project/shop' } }]
  const stopAfter = async (renewal, containers = running) => {
    const renewals = new GuardRenewals({ ask: async ({ leases }) => leases, say: () => {} })
    const at = (uptimeMs, order) =>
      renewals.extend({ serial: 1, leases: { 'project/shop': deadline }, renewal: order }, containers, {
        bootId: 'b',
        uptimeMs,
      }).leases['project/shop'].stopAtMs
    at(3000, ORDER)
    await turn()
    return at(3100, renewal)
  }
  t.equal(await stopAfter(ORDER), 11_000)
  t.equal(await stopAfter(undefined), 8000, 'an older agent has written the file')
  t.equal(await stopAfter({ ...ORDER, leases: [] }), 8000, 'the agent has given the lease up')
  t.equal(await stopAfter({ ...ORDER, session: randomUUID() }), 8000, 'the lease has another session')
  t.equal(await stopAfter(ORDER, []), 8000, 'nothing runs under the lease')
})
