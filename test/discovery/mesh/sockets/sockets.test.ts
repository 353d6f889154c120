import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { buffer } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import { parseAddress } from '../../../../discovery/mesh/address.ts'
import { drawKey, secure } from '../../../../discovery/mesh/sockets/psk.ts'
import { Rendezvous } from '../../../../discovery/mesh/sockets/rendezvous.ts'
import { Tickets } from '../../../../discovery/mesh/sockets/tickets.ts'
import { drawTicket, encodeTicket } from '../../../../discovery/mesh/transport/ticket.ts'
import { until } from '../../../until.ts'
import { capturedLog, makeNode, metric, WARN } from '../cluster.ts'

const NEVER = new AbortController().signal

/** `a` has dialled `b`. Both echo. */
async function pair(t: Test) {
  const base = t.testdir()
  const [a, b] = [await makeNode(t, base), await makeNode(t, base)]
  const callers: string[] = []
  for (const { mesh } of [a, b]) {
    mesh.sockets.accept('echo', (from, socket) => {
      callers.push(from)
      socket.pipe(socket)
    })
    await mesh.start()
  }
  await a.mesh.dial(b.mesh.advertise)
  await until(() => b.mesh.connected().length === 1)
  return { a, b, callers }
}

t.test('either end opens a socket, and the end that dialled the mesh dials it', async (t) => {
  const { a, b, callers } = await pair(t)
  const { port } = parseAddress(b.mesh.advertise)
  for (const [from, to] of [
    [a, b],
    [b, a],
  ] as const) {
    const { socket, via } = await from.mesh.sockets.open(to.mesh.id, 'echo', NEVER)
    t.equal(via, null)
    t.equal(from === a ? socket.remotePort : socket.localPort, port)
    t.equal(socket.getCipher().name, 'TLS_AES_128_GCM_SHA256')
    const sent = randomBytes(4 * 1024 * 1024)
    t.ok((await buffer(socket.end(sent))).equals(sent))
  }
  t.strictSame(callers, [a.mesh.id, b.mesh.id])
  t.strictSame(
    [...a.lines, ...b.lines].filter(({ level }) => level >= WARN),
    [],
  )
  t.equal(await metric(b.metrics, 'constellation_mesh_refused_peers_total'), 0)
  await until(async () => (await metric(a.metrics, 'constellation_mesh_sockets')) === 0)
})

t.test('a purpose that the peer does not accept is refused in both directions', async (t) => {
  const { a, b } = await pair(t)
  const refusal = { code: 'MSH_REMOTE', message: /accepts no sockets for "other"/ }
  await t.rejects(a.mesh.sockets.open(b.mesh.id, 'other', NEVER), refusal)
  await t.rejects(b.mesh.sockets.open(a.mesh.id, 'other', NEVER), refusal)
})

t.test('the gate of the channels holds for sockets', async (t) => {
  const { a, b } = await pair(t)
  b.mesh.gate.refusal = () => 'it is of another cluster'
  await t.rejects(a.mesh.sockets.open(b.mesh.id, 'echo', NEVER), { message: /another cluster/ })
})

t.test('a ticket that nobody expects ends the connection', async (t) => {
  const { b, callers } = await pair(t)
  const socket = connect(parseAddress(b.mesh.advertise))
  socket.write(encodeTicket(drawTicket()))
  t.match(await once(socket, 'error'), [{ code: 'ECONNRESET' }])
  t.strictSame(callers, [])
})

t.test('a peer without the channel is called an older release', async (t) => {
  const { a, b } = await pair(t)
  const rendezvous = new Rendezvous('novelty', {
    mesh: a.mesh,
    tickets: new Tickets(),
    connections: () => ({ direct: () => [] }),
    log: capturedLog().log,
  })
  for (const when of ['at first', 'during the pause after that'])
    await t.rejects(
      rendezvous.announce(b.mesh.id, { kind: 'any' }, NEVER),
      { code: 'MSH_PROTOCOL', message: /older release/ },
      when,
    )
})

t.test('a ticket is valid once, and until its time is over', async (t) => {
  const [tickets, over] = [new Tickets(), new AbortController()]
  void tickets.expect('used', NEVER)
  const late = tickets.expect('late', over.signal)
  over.abort(new Error('over'))
  await t.rejects(late, { message: 'over' })
  t.strictSame(
    ['used', 'used', 'late'].map((ticket) => tickets.redeem(ticket) !== undefined),
    [true, false, false],
  )
})

t.test('whoever has the connection but not the key gets no socket', async (t) => {
  const server = createServer({ pauseOnConnect: true }).listen(0, '127.0.0.1')
  t.teardown(() => void server.close())
  await once(server, 'listening')
  const raw = connect((server.address() as AddressInfo).port, '127.0.0.1')
  const [[accepted]] = await Promise.all([once(server, 'connection'), once(raw, 'connect')])
  const ends = [secure(raw, 'client', drawKey(), NEVER), secure(accepted, 'server', drawKey(), NEVER)]
  t.match(await Promise.allSettled(ends), [{ status: 'rejected' }, { status: 'rejected' }])
})

t.test('two nodes have at most 64 sockets', async (t) => {
  const { a, b } = await pair(t)
  for (let count = 0; count < 64; count += 1) await a.mesh.sockets.open(b.mesh.id, 'echo', NEVER)
  await t.rejects(a.mesh.sockets.open(b.mesh.id, 'echo', NEVER), { code: 'MSH_FULL' })
})

for (const how of ['revoked', 'forgotten', 'stopped'] as const) {
  t.test(`a socket ends when its peer is ${how}`, async (t) => {
    const { a, b, callers } = await pair(t)
    const { socket } = await b.mesh.sockets.open(a.mesh.id, 'echo', NEVER)
    await until(() => callers.length === 1)
    socket.resume()
    if (how === 'revoked') a.mesh.revoked.add(b.mesh.id)
    else if (how === 'forgotten') a.mesh.forget(b.mesh.id)
    else await a.mesh.stop()
    await until(() => socket.destroyed)
    t.pass()
  })
}
