// @long: run by `npm run test:long`

import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { buffer } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import { parseAddress } from '../../../../discovery/mesh/address.ts'
import { Connections } from '../../../../discovery/mesh/connections/connections.ts'
import type { Libp2pMeshOptions } from '../../../../discovery/mesh/options.ts'
import { until } from '../../../until.ts'
import { bytes, metric, text, WARN } from '../cluster.ts'
import { echo, linked, NEVER, type Node, network } from './network.ts'

const NAT = { behindNat: true }
const relayed = ({ metrics }: Node): Promise<number> =>
  metric(metrics, 'constellation_mesh_relay_connections')

async function twoHomes(t: Test, ofRelay: Partial<Libp2pMeshOptions> = {}) {
  const net = await network(t)
  const [relay, a, b] = [await net.add(ofRelay), await net.add(NAT), await net.add(NAT)]
  await Promise.all([linked(a, relay), linked(b, relay)])
  return { ...net, relay, a, b }
}

t.test('two nodes behind NAT exchange requests and gossip through a third', async (t) => {
  const { relay, a, b } = await twoHomes(t)
  const heard: string[] = []
  for (const { mesh } of [a, b]) mesh.subscribe('news', (_from, payload) => heard.push(text(payload)))
  t.equal(await echo(a, b), 'hello')
  t.equal(await echo(b, a), 'hello')
  t.strictSame(
    [a.mesh.via(b.mesh.id), b.mesh.via(a.mesh.id), a.mesh.via(relay.mesh.id)],
    [relay.mesh.id, relay.mesh.id, null],
  )
  t.equal(await relayed(relay), 1)
  t.equal(await metric(a.metrics, 'constellation_mesh_indirect_connections'), 1)
  await until(() => a.mesh.publish('news', bytes('x')).then(() => heard.includes('x')))
  t.strictSame(
    [relay, a, b].flatMap(({ lines }) => lines.filter(({ level }) => level >= WARN)),
    [],
  )
})

t.test('a socket works between any two, and only that between the homes is relayed', async (t) => {
  const { relay, a, b } = await twoHomes(t)
  const sent = randomBytes(8 * 1024 * 1024)
  for (const from of [relay, a, b]) {
    for (const to of [relay, a, b].filter((node) => node !== from)) {
      const { socket, via } = await from.mesh.sockets.open(to.mesh.id, 'echo', NEVER)
      t.equal(via, [from, to].includes(relay) ? null : relay.mesh.id)
      t.ok((await buffer(socket.end(sent))).equals(sent))
    }
  }
  t.ok((await metric(relay.metrics, 'constellation_mesh_relay_bytes_total')) > 4 * sent.length)
  await until(async () => (await relayed(relay)) === 1, { why: 'only the mesh connection is left' })
})

t.test('nodes that are not behind NAT use no relay', async (t) => {
  const { add, hidden } = await network(t)
  const [third, a, b] = [await add(), await add({ limits: { dialTimeoutMs: 100 } }), await add()]
  await Promise.all([echo(a, third), echo(b, third)])
  a.mesh.setAddress(b.mesh.id, hidden)
  await t.rejects(echo(a, b), { code: 'MSH_UNREACHABLE', message: /no answer/ })
  t.equal(await metric(third.metrics, 'constellation_mesh_relay_requests_total'), 0)
})

t.test('a node that can be dialled does not try the address of one behind NAT', async (t) => {
  const { add, strays } = await network(t)
  const [server, home] = [await add(), await add(NAT)]
  await home.mesh.stop()
  await t.rejects(server.mesh.connect(home.mesh.id), { name: 'MeshError', message: /no member is connected/ })
  t.equal(strays.length, 0)
})

t.test('whoever answers at the address of a node behind NAT is not taken for it', async (t) => {
  const { relay, a, b } = await twoHomes(t)
  const closed = await (await network(t)).add()
  const address = closed.mesh.advertise
  await closed.mesh.stop()
  for (const there of [a.mesh.advertise, relay.mesh.advertise, address]) {
    a.mesh.forget(b.mesh.id)
    await until(() => !a.mesh.connected().includes(b.mesh.id))
    a.mesh.setAddress(b.mesh.id, there, { behindNat: true, isGone: false })
    await a.mesh.connect(b.mesh.id)
    t.equal(a.mesh.via(b.mesh.id), relay.mesh.id)
  }
})

t.test('a relayed pair becomes direct when it can, and never loses its connection', async (t) => {
  const { relay, a, b, strays } = await twoHomes(t)
  await echo(a, b)
  a.mesh.setAddress(b.mesh.id, b.mesh.advertise, { behindNat: true, isGone: false })
  for (const socket of strays) socket.destroy()
  await until(async () => (await echo(b, a)) === 'hello' && (await relayed(relay)) === 0)
  t.strictSame([a.mesh.via(b.mesh.id), b.mesh.via(a.mesh.id)], [null, null])
  t.strictSame(
    [...a.events, ...b.events].filter(({ type }) => type === 'disconnected'),
    [],
  )
  t.equal((await b.mesh.sockets.open(a.mesh.id, 'echo', NEVER)).via, null)
})

t.test('a socket is relayed while only its caller counts on a direct connection', async (t) => {
  const { relay, a, b } = await twoHomes(t)
  await echo(a, b)
  // The ends of a new connection finish its handshake at different times, and a lost packet makes that a second.
  const { direct } = Connections.prototype
  t.teardown(() => void Object.assign(Connections.prototype, { direct }))
  Connections.prototype.direct = function (peer) {
    const isCaller = peer === b.mesh.id && this.via(peer) === relay.mesh.id
    return isCaller ? [{ direction: 'inbound' }] : direct.call(this, peer)
  }
  const { socket, via } = await a.mesh.sockets.open(b.mesh.id, 'echo', NEVER)
  t.same([via, text(await buffer(socket.end('hello')))], [relay.mesh.id, 'hello'])
})

for (const how of ['stops', 'is found failed', 'is revoked'] as const) {
  t.test(`another relay takes over when one ${how}`, async (t) => {
    const { add, tell, relay, a, b } = await twoHomes(t)
    const { socket } = await a.mesh.sockets.open(b.mesh.id, 'echo', NEVER)
    const second = await add()
    await Promise.all([linked(a, second), linked(b, second)])
    if (how === 'stops') await relay.mesh.stop()
    else if (how === 'is revoked') a.mesh.revoked.add(relay.mesh.id)
    else tell(a, relay, true)
    socket.resume()
    await until(() => socket.destroyed && !a.mesh.connected().includes(b.mesh.id))
    t.equal(await echo(a, b), 'hello')
    t.equal(a.mesh.via(b.mesh.id), second.mesh.id)
  })
}

t.test('a relay that is full says so, and the node knows whom it misses', async (t) => {
  const { add, relay, a, b } = await twoHomes(t, { limits: { relayedMax: 1 } })
  const c = await add(NAT)
  await Promise.all([linked(c, relay), echo(a, b)])
  await t.rejects(b.mesh.sockets.open(a.mesh.id, 'echo', NEVER), { message: /relays 1 connections already/ })
  t.notOk(a.mesh.misses(c.mesh.id), 'not before it has tried')
  await t.rejects(a.mesh.connect(c.mesh.id), { code: 'MSH_UNREACHABLE' })
  t.strictSame([a.mesh.misses(b.mesh.id), a.mesh.misses(c.mesh.id)], [false, true])
})

t.test('a revoked node gets in through no relay', async (t) => {
  const { a, b } = await twoHomes(t)
  b.mesh.revoked.add(a.mesh.id)
  await t.rejects(a.mesh.connect(b.mesh.id), { message: /has revoked this node/ })
})

t.test('a node behind NAT dials a member that has restarted, without a message for it', async (t) => {
  const { add, tell } = await network(t)
  const dataDir = `${t.testdirName}/server`
  const [server, home] = [await add({ dataDir }), await add(NAT)]
  await linked(home, server)
  const listen = parseAddress(server.mesh.advertise)
  tell(home, server, true)
  await server.mesh.stop()
  await until(() => home.mesh.connected().length === 0)
  await linked(home, await add({ dataDir, listen }))
  t.pass()
})

t.test('in a partial mesh a node behind NAT stays where others look for it', async (t) => {
  const { add } = await network(t)
  const limits = { idleMs: 200 }
  const servers: Node[] = []
  for (let count = 0; count < 6; count += 1) servers.push(await add({ limits }, []))
  const [a, b] = [await add({ ...NAT, limits }, []), await add({ ...NAT, limits }, [])]
  await until(() => a.mesh.neighbours().length === 3 && b.mesh.neighbours().length === 3)
  const far = await until(() => servers.find(({ mesh }) => !b.mesh.connected().includes(mesh.id)))
  t.equal(await echo(far, b), 'hello')
  const { socket, via } = await a.mesh.sockets.open(b.mesh.id, 'echo', NEVER)
  t.ok(via !== null && b.mesh.neighbours().includes(via))
  await until(() => a.mesh.connected().length === 3 && b.mesh.connected().length === 3)
  t.equal(text(await buffer(socket.end('late'))), 'late', 'a socket outlives the idle connection')
})

t.test('sockets end with a connection whose mapping the router has forgotten', async (t) => {
  const { add } = await network(t)
  let aheadMs = 0
  const [server, home] = [await add({}, null, () => performance.now() + aheadMs), await add(NAT)]
  const mappings: { readonly inner: Socket; readonly outer: Socket }[] = []
  const router = createServer((inner) => {
    const outer = connect(parseAddress(server.mesh.advertise))
    for (const socket of [inner, outer]) t.teardown(() => void socket.destroy())
    inner
      .on('error', () => {})
      .pipe(
        outer.on('error', () => {}),
        { end: false },
      )
      .pipe(inner, { end: false })
    mappings.push({ inner, outer })
  })
  t.teardown(() => void router.close())
  home.mesh.forget(server.mesh.id)
  await once(router.listen(0, '127.0.0.1'), 'listening')
  home.mesh.setAddress(server.mesh.id, `127.0.0.1:${(router.address() as AddressInfo).port}`)
  await linked(home, server)
  const { socket } = await server.mesh.sockets.open(home.mesh.id, 'echo', NEVER)
  await until(async () => (await metric(home.metrics, 'constellation_mesh_sockets')) === 1)
  // A younger connection is not called dead.
  aheadMs = 1_000
  // Only the end at home learns of it, and only for the connection on which it sends something.
  for (const { inner, outer } of mappings) inner.unpipe(outer)
  mappings[0]?.inner.resetAndDestroy()
  await until(async () => (await metric(home.metrics, 'constellation_mesh_sockets')) === 0, {
    within: 10_000,
  })
  await linked(home, server)
  await until(() => socket.destroyed, { within: 10_000 })
  t.equal(await echo(server, home), 'hello')
})
