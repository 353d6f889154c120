import { once } from 'node:events'
import { Agent, createServer, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { setImmediate } from 'node:timers/promises'
import { record, service } from '../../discovery/catalog/fixtures.ts'
import { FakeTimers } from '../../fake-timers.ts'
import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'
import { hosts, outcome, serve } from './hosts.ts'

const ROUTED = ['traefik.enable=true']
const echo = (socket) => socket.pipe(socket)

/** Advances the clock in short steps, so that a loop can arm its next timer in between. */
async function elapse(clock: FakeTimers, ms: number) {
  for (let passed = 0; passed < ms; passed += 50) {
    clock.advance(50)
    await setImmediate()
  }
}

for (const [where, at] of [
  ['another host', 1],
  ['the same host', 0],
] as const) {
  t.test(`to a copy on ${where}`, async (t) => {
    const { all, announce } = await hosts(t, ['a', 'b'])
    const tunnelTo = async (id, handle) => announce(all[at], id, { port: (await serve(t, handle)).port })

    const late = await tunnelTo('late', async (socket) =>
      socket.end(`got ${(await outcome(socket)).text.length}`),
    )
    t.same(
      await outcome(late.dial().end('x'.repeat(3e6))),
      { text: 'got 3000000', end: 'fin' },
      'an answer passes after the FIN',
    )

    const heard = Promise.withResolvers()
    const early = await tunnelTo('early', (socket) => heard.resolve(outcome(socket.end('bye'))))
    const client = early.dial()
    t.same(await outcome(client), { text: 'bye', end: 'fin' })
    client.end('still here')
    t.same(await heard.promise, { text: 'still here', end: 'fin' }, 'and so does a request')

    const cut = await tunnelTo('cut', (socket) =>
      socket.once('data', () => socket.write('half', () => socket.resetAndDestroy())),
    )
    for (let round = 0; round < 20; round++) {
      const socket = cut.dial()
      socket.write('GET')
      await outcome(socket)
    }
    await until(async () => (await all[0].metric('connections')) === 0)
    t.equal(
      await all[0].metric('ended_total', { how: 'reset' }),
      20,
      'a reset right behind data stays a reset',
    )

    const gone = Promise.withResolvers()
    const left = await tunnelTo('left', (socket) =>
      gone.resolve(
        outcome(socket).finally(() => {}),
        socket.write('hi'),
      ),
    )
    const leaving = left.dial()
    await once(leaving, 'data')
    leaving.resetAndDestroy()
    t.same(await gone.promise, { text: '', end: 'ECONNRESET' }, "and so does a client's")
  })
}

t.test('the owner connects only what it announces, whatever the caller believes', async (t) => {
  const {
    all: [a, b],
    announce,
  } = await hosts(t, ['a', 'b'])
  const secret = await serve(t, echo)
  const { port } = await serve(t, echo)
  await announce(b, 'web', { port })
  b.local.putService(service('private', { port: secret.port }))
  const ask = (request) => a.reach.carriers.open(b.mesh.id, request, AbortSignal.timeout(5000))
  for (const request of [
    { service: 'private', id: 'private', port: secret.port },
    { service: 'web', id: 'web', port: secret.port },
    { service: 'other', id: 'web', port },
    { host: '127.0.0.1', port: secret.port },
    null,
  ])
    await t.rejects(ask(request), { code: 'RCH_UNKNOWN' })
  t.equal(secret.sockets.size, 0)
  await t.resolves(ask({ service: 'web', id: 'web', port }))
})

t.test('the owner admits the named nodes, and cuts one that is named no longer', async (t) => {
  const {
    all: [, b],
    announce,
  } = await hosts(t, ['edge-1', 'b'])
  const { port, sockets } = await serve(t, echo)
  const tags = (nodes) => ['constellation.tunnel=true', `constellation.reach.nodes=${nodes}`]
  const tunnel = await announce(b, 'db', { port, tags: tags('x, Edge-*') })
  const open = tunnel.dial()
  open.write('hello')
  await once(open, 'data')
  const end = outcome(open)
  b.local.putService(service('db', { port, tags: tags('edge') }))
  t.equal((await end).end, 'ECONNRESET')
  t.equal((await outcome(tunnel.dial())).end, 'ECONNRESET')
  t.equal(await b.metric('attempts_total', { side: 'owner', result: 'forbidden' }), 1)
  t.equal(sockets.size, 1)
})

t.test('beyond a quota or a bound the answer is busy, until a connection ends', async (t) => {
  const {
    all: [a, b],
    announce,
  } = await hosts(t, ['a', 'b'])
  const { port } = await serve(t, (socket) =>
    socket
      .on('end', () => socket.end())
      .resume()
      .write('hi'),
  )
  const limited = await announce(b, 'db', {
    port,
    tags: ['constellation.tunnel=true', 'constellation.reach.connections=1'],
  })
  const free = await announce(b, 'web', { port })
  const first = limited.dial()
  await once(first, 'data')
  t.equal((await outcome(limited.dial())).end, 'ECONNRESET')
  for (const host of [b, a]) {
    host.options.connectionsMax = 1
    t.equal((await outcome(free.dial())).end, 'ECONNRESET')
    host.options.connectionsMax = 100
  }
  t.equal(await b.metric('attempts_total', { result: 'busy' }), 2)
  t.equal(await a.metric('attempts_total', { result: 'busy' }), 3)
  await outcome(first.end())
  await until(async () => (await b.metric('connections')) === 0)
  t.same(await outcome(limited.dial().end()), { text: 'hi', end: 'fin' })
})

t.test(
  'the rate holds for the sum of many short connections, and loses no byte before the FIN',
  async (t) => {
    const {
      all: [, b],
      announce,
    } = await hosts(t, ['a', 'b'])
    const { port } = await serve(t, (socket) => socket.end('x'.repeat(50_000)))
    const tunnel = await announce(b, 'web', {
      port,
      tags: ['constellation.tunnel=true', 'constellation.reach.rate=1MB'],
    })
    const startMs = performance.now()
    for (let round = 0; round < 30; round++) t.equal((await outcome(tunnel.dial().end())).text.length, 50_000)
    t.ok(performance.now() - startMs >= 490, 'a burst of one second, and half a second for the rest')
  },
)

t.test('only the port for retries leads to another copy, and only to an equal one', async (t) => {
  const {
    all: [a, b, c],
    announce,
  } = await hosts(t, ['a', 'b', 'c'])
  const named = async (name) => (await serve(t, (socket) => socket.end(name))).port
  const dead = await serve(t, () => {})
  dead.server.close()
  const ofCopy = (n) => [...ROUTED, `constellation.project.inputs=${n}`, `constellation.project.version=${n}`]
  const tunnel = await announce(b, 'web', { port: dead.port, tags: ofCopy(1) })
  await announce(c, 'web-canary', {
    port: await named('canary'),
    tags: [...ROUTED, 'constellation.canary=5'],
  })
  t.equal((await outcome(tunnel.dial(tunnel.retryPort))).end, 'ECONNRESET')
  await announce(c, 'web', { port: await named('c'), tags: ofCopy(2) })
  t.same(await outcome(tunnel.dial(tunnel.retryPort)), { text: 'c', end: 'fin' })
  t.equal((await outcome(tunnel.dial())).end, 'ECONNRESET')
  t.equal(await a.metric('retries_total'), 1)
})

t.test('the tunnel of a failed host refuses at once, and its connections are reset', async (t) => {
  const {
    all: [a, b],
    announce,
  } = await hosts(t, ['a', 'b'])
  const tunnel = await announce(b, 'web', { port: (await serve(t, (socket) => socket.write('hi'))).port })
  const open = tunnel.dial()
  await once(open, 'data')
  a.membership.set(b.mesh.id, { status: 'failed' })
  t.equal((await outcome(open)).end, 'ECONNRESET')
  t.equal((await outcome(tunnel.dial())).end, 'ECONNREFUSED')
  a.membership.set(b.mesh.id, { status: 'alive' })
  await until(() => once(tunnel.dial(), 'data'))
})

t.test('an owner that stops lets a request have its answer', async (t) => {
  const clock = new FakeTimers()
  const {
    all: [, b],
    announce,
  } = await hosts(t, ['a', 'b'], { b: clock })
  const asked = Promise.withResolvers()
  const tunnel = await announce(b, 'web', {
    port: (await serve(t, (socket) => socket.once('data', () => asked.resolve(socket)))).port,
  })
  const client = tunnel.dial()
  client.write('GET')
  const answering = await asked.promise
  const received = outcome(client)
  const stopped = b.reach.stop()
  t.equal((await outcome(tunnel.dial())).end, 'ECONNRESET', 'it takes no new ones')
  // After one second the connection is no longer new, so only its unanswered request keeps it open.
  await elapse(clock, 2000)
  answering.end('answer')
  t.same(await received, { text: 'answer', end: 'fin' })
  await elapse(clock, 3000)
  await stopped
})

t.test('an owner that stops waits for the request of a connection that it has just accepted', async (t) => {
  const clock = new FakeTimers()
  const {
    all: [, b],
    announce,
  } = await hosts(t, ['a', 'b'], { b: clock })
  const { port, sockets } = await serve(t, (socket) => socket.once('data', () => socket.end('answer')))
  const client = (await announce(b, 'web', { port })).dial()
  await until(() => sockets.size > 0)
  const received = outcome(client)
  const stopped = b.reach.stop()
  await elapse(clock, 400)
  client.end('GET')
  t.same(await received, { text: 'answer', end: 'fin' })
  await elapse(clock, 3000)
  await stopped
})

t.test('the port for retries outlives its owner for a while, if an equal copy is there', async (t) => {
  const {
    all: [a, b, c],
    announce,
  } = await hosts(t, ['a', 'b', 'c'])
  const copy = async (host) =>
    announce(host, 'web', { port: (await serve(t, (socket) => socket.end(host.name))).port, tags: ROUTED })
  const [ofB, ofC] = [await copy(b), await copy(c)]
  const listeners = (count) => until(async () => (await a.metric('listeners', { state: 'open' })) <= count)
  a.membership.set(b.mesh.id, { status: 'left' })
  await listeners(3)
  t.same(await outcome(ofB.dial(ofB.retryPort)), { text: 'c', end: 'fin' })
  t.equal((await outcome(ofB.dial())).end, 'ECONNREFUSED')
  await listeners(2)
  a.membership.set(c.mesh.id, { status: 'left' })
  await listeners(1)
  t.equal((await outcome(ofC.dial(ofC.retryPort))).end, 'ECONNREFUSED')
})

t.test('nobody listens at a disputed address, or at one outside the range', async (t) => {
  const {
    all: [a, b, c],
    announce,
  } = await hosts(t, ['a', 'b', 'c'])
  const { dial, ...tunnel } = await announce(b, 'web', { port: (await serve(t, echo)).port })
  const outside = { ...tunnel, containerPort: 81, address: '127.0.0.1' }
  a.catalog.put(record(c.mesh.id, 9, [service('db', { tunnels: [tunnel, outside] })], [], { name: 'c' }), 0)
  await until(async () => (await a.metric('listeners', { state: 'open' })) === 0)
  t.equal((await outcome(dial())).end, 'ECONNREFUSED')
  t.same(a.reach.listeners.problems(), [])
})

t.test(
  'a copy that stands in serves one request, so that the first gets its share when it is back',
  async (t) => {
    const {
      all: [, b, c],
      announce,
    } = await hosts(t, ['a', 'b', 'c'])
    const site = (name) => {
      const server = createServer((request, response) => request.pipe(response.setHeader('copy', name)))
      server.on('upgrade', ({ headers }, socket) => socket.end(headers.connection))
      return serve(t, (socket) => server.emit('connection', socket))
    }
    const [first, spare] = [await site('b'), await site('c')]
    first.server.close()
    const { address, retryPort, dial } = await announce(b, 'web', { port: first.port, tags: ROUTED })
    await announce(c, 'web', { port: spare.port, tags: ROUTED })
    const agent = new Agent({ keepAlive: true, maxSockets: 1 })
    t.teardown(() => agent.destroy())
    const visit = async () => {
      const sent = request({ host: address, port: retryPort, agent, method: 'POST' })
      // Traefik, unlike Node, says nothing about the connection.
      sent.removeHeader('connection')
      const [response] = await once(sent.end('body'), 'response')
      return `${response.headers.copy} ${await text(response)}`
    }
    t.equal(await visit(), 'c body')
    const upgrade = dial(retryPort)
    upgrade.write('GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n')
    t.equal((await outcome(upgrade)).text, 'Upgrade')
    await once(first.server.listen(first.port, '127.0.0.1'), 'listening')
    t.same([await visit(), await visit()], ['b body', 'b body'])
    t.equal(first.sockets.size, 1, 'the copy itself keeps its connection')
  },
)
