import { once } from 'node:events'
import { createServer } from 'node:net'
import { setImmediate as turn } from 'node:timers/promises'
import { nameSource } from '../../../../agent/features/reach/any-findings.ts'
import { STALL_MS } from '../../../../providers/reach/any/attempt.ts'
import { RETRIES, WAITING_MAX } from '../../../../providers/reach/any/balancer.ts'
import { DEADLINE_MS } from '../../../../providers/reach/any/connection.ts'
import { LINGERS_MS } from '../../../../providers/reach/any/names.ts'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'
import { outcome, serve } from '../hosts.ts'
import { answering, closedPort, next, proxyOfA } from './fixture.ts'

t.test('connections go to the copy that has the fewest, and a FIN passes behind its data', async (t) => {
  const { copy, client, metric } = await proxyOfA(t)
  for (const node of ['a', 'b', 'c']) await copy(node, (await answering(t, node)).port)
  const ask = async () => {
    const socket = await client('', 'x')
    return { socket, from: await next(socket) }
  }
  const held = [await ask(), await ask(), await ask()]
  t.same(
    held.map(({ from }) => from),
    ['a', 'b', 'c'],
  )
  t.same(await outcome(held[1].socket.end('last')), { text: 'b', end: 'fin' })
  await until(async () => (await metric('connections')) === 2)
  t.equal((await ask()).from, 'b')
})

t.test('with nearest the local copy gets all, until it refuses', async (t) => {
  const { copy, client, membership } = await proxyOfA(t)
  t.capture(membership, 'rttMs', (_, to) => (to === 'b' ? 40 : 10))
  const servers = await Promise.all(['a', 'b', 'c'].map((node) => answering(t, node)))
  for (const [at, node] of ['a', 'b', 'c'].entries())
    await copy(node, servers[at].port, 'constellation.any=nearest')
  for (let i = 0; i < 3; i++) t.equal(await next(await client('', 'x')), 'a')
  servers[0].server.close()
  for (let i = 0; i < 3; i++) t.equal(await next(await client('', 'x')), 'c')
})

t.test('a copy that refuses costs no connection, and gets no other until its trial', async (t) => {
  const { copy, client, dials, clock, loadOn } = await proxyOfA(t)
  const b = await answering(t, 'b')
  await copy('a', await closedPort(t))
  await copy('b', b.port)
  for (let i = 0; i < 3; i++) t.equal(await next(await client('', `${i}`)), 'b')
  t.same(
    [dials, b.got],
    [
      ['a', 'b', 'b', 'b'],
      ['0', '1', '2'],
    ],
  )
  t.match(loadOn('a').breaker, { state: 'open', why: /ECONNREFUSED/ })
  clock.advance(1000)
  t.equal(await next(await client('', 'x')), 'b')
  t.same(dials.slice(4), ['a', 'b'])
})

t.test('a host that does not answer is given up after two seconds', async (t) => {
  const { copy, client, silent, pass, loadOn } = await proxyOfA(t)
  silent.add('a')
  await copy('a', 1)
  await copy('b', (await answering(t, 'b')).port)
  const answer = next(await client('', 'x'))
  await pass(STALL_MS)
  t.equal(await answer, 'b')
  t.equal(loadOn('a').breaker.why, 'did not accept a connection in time')
})

t.test('a copy that accepts and closes is left while no byte has passed', async (t) => {
  const { copy, client, loadOn } = await proxyOfA(t)
  await copy('a', (await serve(t, (socket) => socket.end())).port)
  await copy('b', (await serve(t, (socket) => socket.write('hello'))).port)
  t.equal(await next(await client()), 'hello')
  t.equal(loadOn('a').breaker.why, 'accepted a connection and closed it')
})

t.test(
  'a connection that has carried a byte is not tried again, and the trial costs no client',
  async (t) => {
    const { copy, client, dials, clock, loadOn, metric } = await proxyOfA(t)
    let closesAtOnce = false
    const b = await answering(t, 'b')
    const a = await serve(t, (socket) =>
      closesAtOnce ? socket.end() : socket.once('data', () => socket.resetAndDestroy()),
    )
    await copy('a', a.port)
    await copy('b', b.port)
    t.same(await outcome(await client('', 'pay')), { text: '', end: 'ECONNRESET' })
    t.same([dials, b.got], [['a'], []])
    t.equal(loadOn('a').breaker.why, 'closed a connection without an answer')
    closesAtOnce = true
    clock.advance(1000)
    t.equal(await next(await client('', 'one')), 'b')
    await until(async () => (await metric('connections')) === 1)
    t.equal(await next(await client('', 'two')), 'b')
    t.same(
      [dials, b.got],
      [
        ['a', 'b', 'a', 'b'],
        ['one', 'two'],
      ],
    )
  },
)

t.test('a frozen copy trips its breaker, and its late answer closes it', async (t) => {
  const { copy, client, pass, loadOn, clock } = await proxyOfA(t)
  const frozen = await serve(t, () => {})
  await copy('a', (await answering(t, 'a')).port)
  await copy('b', frozen.port)
  t.equal(await next(await client('', 'x')), 'a')
  clock.advance(100)
  const slow = next(await client('', 'x'))
  const [socket] = await until(() => frozen.sockets.size > 0 && frozen.sockets)
  await once(socket, 'data')
  await pass(STALL_MS)
  t.equal(loadOn('b').breaker.why, 'did not answer the first bytes in time')
  for (let i = 0; i < 3; i++) t.equal(await next(await client('', 'x')), 'a')
  socket.write('late')
  t.equal(await slow, 'late')
  t.equal(loadOn('b').breaker.state, 'closed')
})

t.test('where the server speaks first, a frozen copy is left', async (t) => {
  const { copy, client, pass, loadOn } = await proxyOfA(t)
  await copy('a', (await serve(t, (socket) => socket.write('220 a'))).port)
  await copy('b', (await serve(t, () => {})).port)
  t.equal(await next(await client()), '220 a')
  const greeting = next(await client())
  await until(() => loadOn('b').turn > 0 && loadOn('b').connections === 1)
  await until(async () => {
    await pass(STALL_MS)
    return loadOn('b').breaker.why
  })
  t.equal(await greeting, '220 a')
})

t.test('silence trips nothing where the service never answers, or the client says nothing', async (t) => {
  const { copy, client, clock, loadOn, metric } = await proxyOfA(t)
  const logs: string[] = []
  await copy('a', (await serve(t, (socket) => socket.on('data', (chunk) => logs.push(String(chunk))))).port)
  const idle = await client()
  await client('', 'line')
  await until(() => logs.length === 1)
  await until(async () => {
    clock.advance(STALL_MS)
    return (await metric('connections')) === 2
  })
  idle.write('later')
  await until(() => logs.length === 2)
  t.equal(await metric('breaker_trips_total'), 0)
  t.equal(loadOn('a').breaker.state, 'closed')
})

t.test('a new connection waits for a copy, but not for ever', async (t) => {
  const { copy, client, clock, metric } = await proxyOfA(t)
  const { port } = await answering(t, 'b')
  await copy('b', port, 'replica')
  const first = outcome(await client('primary', 'x'))
  await until(async () => (await metric('waiting_connections')) === 1)
  clock.advance(DEADLINE_MS - 1000)
  const second = next(await client('primary', 'x'))
  await until(async () => (await metric('waiting_connections')) === 2)
  clock.advance(1000)
  t.same(await first, { text: '', end: 'ECONNRESET' })
  await copy('b', port, 'primary')
  t.equal(await second, 'b')
  t.equal(await metric('connections_total', { result: 'no_copy' }), 1)
})

t.test(
  'waiting connections and retries are bounded, and all reach the successor of a dead primary',
  async (t) => {
    const { copy, client, clock, dials, metric } = await proxyOfA(t)
    await copy('a', await closedPort(t), 'primary')
    const answers = []
    for (let i = 0; i < WAITING_MAX; i++) answers.push(next(await client('primary', 'x')))
    await until(async () => dials.length === WAITING_MAX && (await metric('open_breakers')) === 1)
    t.equal((await outcome(await client('primary'))).end, 'ECONNRESET')
    t.equal(await metric('connections_total', { result: 'busy' }), 1)
    for (let round = 0; round < 3; round++) {
      await until(() => clock.pending().filter((ms) => ms === 100).length >= WAITING_MAX)
      clock.advance(500)
      await turn()
    }
    t.ok(dials.length <= WAITING_MAX + RETRIES.burst + 1.5 * RETRIES.perSecond, `${dials.length} dials`)
    await copy('a', 1, 'replica')
    await copy('b', (await answering(t, 'b')).port, 'primary')
    t.same(new Set(await Promise.all(answers)), new Set(['b']))
  },
)

t.test('a copy that is busy trips nothing, and the last one resets at once', async (t) => {
  const { copy, client, metric } = await proxyOfA(t)
  await copy('a', (await answering(t, 'a')).port, 'constellation.reach.connections=1')
  await next(await client('', 'x'))
  t.equal((await outcome(await client('', 'x'))).end, 'ECONNRESET')
  t.same([await metric('connections_total', { result: 'busy' }), await metric('breaker_trips_total')], [1, 0])
})

t.test('only the connections of a lost tag are reset, at both ends', async (t) => {
  const { copy, client, metric } = await proxyOfA(t)
  const b = await answering(t, 'b')
  await copy('b', b.port, 'blue')
  const tagged = await client('blue', 'x')
  await next(tagged)
  const [far] = b.sockets
  const plain = await client('', 'x')
  await next(plain)
  const ends = Promise.all([outcome(tagged), outcome(far)])
  await copy('b', b.port, 'green')
  t.same(
    (await ends).map(({ end }) => end),
    ['ECONNRESET', 'ECONNRESET'],
  )
  plain.write('x')
  t.equal(await next(plain), 'b')
  t.equal(await metric('cut_total'), 1)
})

t.test('a connection that has said nothing follows a switchover', async (t) => {
  const { copy, client } = await proxyOfA(t)
  const [a, b] = [await answering(t, 'a'), await answering(t, 'b')]
  await copy('a', a.port, 'primary')
  const socket = await client('primary')
  await until(() => a.sockets.size === 1)
  await copy('a', a.port, 'replica')
  await copy('b', b.port, 'primary')
  socket.write('x')
  t.same([await next(socket), a.got], ['b', []])
})

t.test('connections to a primary end when its host fails', async (t) => {
  const { copy, client, membership } = await proxyOfA(t)
  await copy('b', (await answering(t, 'b')).port, 'master')
  const socket = await client('primary', 'x')
  await next(socket)
  membership.set('b', { status: 'failed' })
  t.equal((await outcome(socket)).end, 'ECONNRESET')
})

t.test('a name outlives its service for ten minutes, and comes back at its address', async (t) => {
  const { proxy, copy, put, clock } = await proxyOfA(t)
  await copy('b', 1, 'blue')
  const before = await until(() => proxy.find('db', 'blue').at)
  put('b', [])
  await turn()
  clock.advance(LINGERS_MS - 1000)
  t.same(proxy.find('db', 'blue').at, before)
  clock.advance(1200)
  t.same([proxy.find('db', 'blue'), proxy.services(), clock.pending()], [undefined, [], []])
  await copy('c', 1, 'blue')
  t.same(await until(() => proxy.find('db', 'blue').at), before)
})

t.test('while another program has the address, the name does not resolve and is a finding', async (t) => {
  const { proxy, listeners, copy, clock } = await proxyOfA(t)
  const findings = nameSource('a', proxy, listeners)
  await copy('b', 1)
  const { address } = await until(() => proxy.find('db', '').at)
  t.same(findings.find(new Map()), [])
  const port = await closedPort(t)
  const other = createServer().listen(port, address)
  await once(other, 'listening')
  await copy('b', 1, `constellation.any.port=${port}`)
  await until(() => listeners.problems().length > 0)
  t.equal(proxy.find('db', '').at, null)
  t.match(findings.find(new Map()), [
    { code: 'any-not-listening', service: 'db', remedy: /another `constellation.any.port`/ },
  ])
  await once(other.close(), 'close')
  clock.advance(2000)
  t.same(await until(() => proxy.find('db', '').at), { address, port })
})
