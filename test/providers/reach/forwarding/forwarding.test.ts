import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect } from 'node:net'
import t, { type Test } from 'tap'
import { ownAddress, PortServer } from '../../../../providers/reach/forwarding/port-server.ts'
import { FakeTimers } from '../../../fake-timers.ts'
import { until } from '../../../until.ts'
import { outcome, serve } from '../hosts.ts'
import { NEEDS_ADDRESS, OWN, scene } from './scene.ts'

const RESET = { text: '', end: 'ECONNRESET' }

/** Forwards a port to a program that tells the address of its client, and then echoes. */
async function tcp(t: Test, { reach }) {
  const program = await serve(t, (socket) => socket.pipe(socket).write(`${socket.remoteAddress} `), OWN)
  const front = await serve(t, (socket) =>
    reach.forwarding().carry(socket, { project: 'app', port: program.port }),
  )
  const dial = () => connect(front.port, '127.0.0.1').on('error', () => {})
  return { program, dial }
}

t.test('TCP', NEEDS_ADDRESS, async (t) => {
  const { a, b, c, change, announce } = await scene(t)
  const { program, dial } = await tcp(t, a)
  const answered = { text: `${OWN} hello`, end: 'fin' }
  for (const tunnelsOnly of [true, false])
    for (const owner of [a, b]) {
      for (const { options } of [a, b]) Object.assign(options, { tunnels: false, tunnelsOnly })
      change({ assigned: [owner.name], containers: { [owner.name]: 'first' } })
      t.same(await outcome(dial().end('hello')), answered, `on ${owner.name}, and not from loopback`)
    }
  change({ assigned: ['c', 'b'] })
  t.same(await outcome(dial().end('hello')), answered, 'a host without the container is passed over')
  t.equal(await c.metric('attempts_total', { side: 'owner', result: 'refused' }), 1)

  await until(async () => (await a.metric('connections')) === 0)
  a.options.connectionsMax = 2
  const open = dial()
  await once(open, 'data')
  t.same(await outcome(dial()), RESET, 'half of the connections stay for tunnels')
  const tunnel = await announce(b, 'web', { port: (await serve(t, (socket) => socket.end('web'))).port })
  t.match(await outcome(tunnel.dial().end()), { text: 'web' })
  a.options.connectionsMax = 100

  const accepted = program.sockets.size
  const { signal } = new AbortController()
  for (const request of [
    { project: 'other', port: program.port },
    { project: 'app', port: `${program.port}` },
  ])
    await t.rejects(a.reach.carriers.open(b.mesh.id, request, signal), { code: 'RCH_UNKNOWN' })
  await t.rejects(
    b.reach.tunnelServer.connect({ project: 'app', port: program.port } as never, a.mesh.id, signal),
    { code: 'RCH_UNKNOWN' },
    'an earlier release, which takes each request for that of a tunnel, refuses',
  )
  change({ isForwarded: false })
  t.same(await outcome(open), RESET, 'a connection ends when its port is no longer forwarded')
  t.same(await outcome(dial()), RESET)
  change({ isForwarded: true, assigned: [] })
  t.same(await outcome(dial()), RESET)
  t.equal(program.sockets.size, accepted)
})

t.test('datagrams keep their boundaries and their clients', NEEDS_ADDRESS, async (t) => {
  const { a, b, change, udp } = await scene(t)
  for (const owner of ['a', 'b']) {
    change({ assigned: [owner], containers: { [owner]: 'first' } })
    const { program, front, client } = await udp()
    const [one, two] = [await client(), await client()]
    const heard = once(program, 'message')
    const early = await Promise.all([one.ask('1'), two.ask('2'), one.ask(''), one.ask('3')])
    t.strictSame(early.map(String), ['1', '2', '', '3'], 'none is lost while the flow opens')
    t.equal((await heard)[1].address, OWN)
    for (const datagram of [65_507, 0, 65_507, 65_507, 1].map((bytes) => randomBytes(bytes)))
      t.ok(datagram.equals(await one.ask(datagram)), `${datagram.length} bytes to ${owner}`)
    t.equal(await a.metric('flows'), 2)
    t.equal(await a.metric('connections'), 0)
    front.close()
    await until(async () => (await a.metric('flows')) + (await b.metric('flows')) === 0)
  }
  t.equal(await a.metric('datagrams_total', { result: 'carried' }), 36)
  t.equal(await a.metric('datagram_bytes'), 0)
  t.equal(a.reach.carriers.via(b.mesh.id), undefined, 'flows do not use the carrier of tunnels')
})

t.test('a client that keeps its port follows the project without any timeout', NEEDS_ADDRESS, async (t) => {
  const clock = new FakeTimers()
  const { a, b, c, change, udp } = await scene(t, { a: clock })
  const { ask, socket } = await (await udp()).client()
  const opened = (host) => host.metric('attempts_total', { side: 'owner', result: 'ok' })
  const reopens = async (host, why: string) => {
    const before = await opened(host)
    await until(async () => (await a.metric('flows')) === 0, { why })
    t.same([String(await ask(why)), await opened(host)], [why, before + 1], why)
  }
  await ask('first')
  change({ suspect: 'b' })
  await ask('again')
  t.equal(await opened(b), 1, 'a flow stays with the only host while that is suspect')
  change({ suspect: '', containers: { b: 'second', c: 'third' } })
  await reopens(b, 'an update')
  change({ assigned: ['c'] })
  await reopens(c, 'a takeover, of which the old owner says nothing')
  change({ assigned: ['c', 'b'], suspect: 'c' })
  await reopens(b, 'one of two copies is suspect')

  change({ assigned: ['c'], suspect: '', containers: {} })
  for (const count of [1, 2, 3]) {
    socket.send('lost')
    await until(async () => (await a.metric('datagrams_total', { result: 'dropped' })) === count)
  }
  t.equal(await c.metric('attempts_total', { side: 'owner', result: 'refused' }), 1, 'one attempt in 200 ms')
  t.equal(await c.metric('flows'), 0)
  change({ containers: { b: 'fourth', c: 'fifth' } })
  clock.advance(200)
  await reopens(c, 'a move')

  const asked = Promise.withResolvers<void>()
  b.reach.forwarding().acceptFlow = () => new Promise(() => asked.resolve())
  change({ assigned: ['b'] })
  socket.send('lost')
  await asked.promise
  change({ assigned: ['c'] })
  await reopens(c, 'a takeover while the flow waits for a silent host')
})

t.test(
  'the owner has its own idle time, and is found beside an earlier release',
  NEEDS_ADDRESS,
  async (t) => {
    const clock = new FakeTimers()
    const { a, c, change, udp } = await scene(t, { b: clock })
    const { sockets } = a.mesh
    const open = sockets.open.bind(sockets)
    sockets.open = (to, purpose, signal) => open(to, to === c.mesh.id ? 'unknown/1' : purpose, signal)
    change({ assigned: ['c', 'b'] })
    const port = await udp()
    const [silent, active] = [await port.client(), await port.client()]
    t.equal(String(await silent.ask('hello')), 'hello')
    for (let seconds = 0; seconds < 30; seconds += 5) {
      await active.ask('hello')
      t.equal(await a.metric('flows'), 2)
      clock.advance(5_000)
    }
    await until(async () => (await a.metric('flows')) === 1, { within: 10_000 })
  },
)

t.test('no flow leads to a port of the agent', NEEDS_ADDRESS, async (t) => {
  const { port } = await serve(t, () => {}, OWN)
  const server = new PortServer({
    ports: { isForwarded: () => true, containerOf: () => 'first' },
    local: { record: () => ({ address: OWN }) },
    agentListeners: () => [{ port, address: null, isEverywhere: true }],
    clock: new FakeTimers(),
  } as never)
  await t.rejects(server.open({ project: 'app', port, protocol: 'udp' }), { code: 'RCH_FORBIDDEN' })
})

t.test('the address from which an owner connects', async (t) => {
  const lo = ['127.0.0.1', '::1', '10.9.0.1'].map((address) => ({ address, internal: true }))
  const eth0 = ['fd00::2', '10.0.0.2', '10.0.0.50'].map((address) => ({ address }))
  const interfaces = { lo, eth0, wg0: [{ address: '10.8.0.2' }] } as never
  t.equal(ownAddress('10.8.0.2', interfaces), '10.8.0.2')
  for (const node of ['127.0.0.1', '203.0.113.7', 'fd00::2', 'n1.example.com'])
    t.equal(ownAddress(node, interfaces), '10.0.0.2', node)
  t.equal(ownAddress('127.0.0.1', { lo, eth0: [{ address: 'fe80::1', scopeid: 2 }] } as never), undefined)
})
