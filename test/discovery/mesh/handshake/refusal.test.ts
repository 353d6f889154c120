import { randomBytes } from 'node:crypto'
import { connect } from 'node:net'
import type { MessageStream } from '@libp2p/interface'
import { generateClusterKey, parseClusterKey } from '../../../../discovery/mesh/handshake/cluster-key.ts'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'
import { bytes, INFO, type LogLine, makeNode, metric, text, WARN } from '../cluster.ts'
import { CLAIMS, claim, SAID_BY_A_STRANGER, startStranger } from '../stranger.ts'

const loud = (lines: readonly LogLine[]) =>
  lines.filter((line) => line.level >= INFO && line.listen === undefined)

const cases = [
  {
    what: 'another cluster key',
    options: () => ({ keys: [parseClusterKey(generateClusterKey())] }),
    code: 'MSH_WRONG_KEY',
    reason: 'wrong_key',
    here: 'it does not hold our cluster key (check cluster.key_file on both sides)',
    there: 'it does not hold our cluster key (check cluster.key_file on both sides)',
  },
  {
    what: 'another cluster name',
    options: () => ({ clusterName: 'other' }),
    code: 'MSH_WRONG_CLUSTER',
    reason: 'wrong_cluster',
    here: 'it belongs to another cluster (we are "home")',
    there: 'it belongs to another cluster (we are "other")',
  },
]

for (const { what, options, code, reason, here, there } of cases) {
  t.test(`a peer with ${what} is refused with one line on both sides`, async (t) => {
    const base = t.testdir()
    const a = await makeNode(t, base)
    const good = await makeNode(t, base)
    const stranger = await makeNode(t, base, options())
    good.mesh.onRequest('echo', async (_from, payload) => payload)
    await Promise.all([a.mesh.start(), good.mesh.start(), stranger.mesh.start()])
    await a.mesh.dial(good.mesh.advertise)
    for (let i = 0; i < 5; i += 1) {
      await t.rejects(stranger.mesh.dial(a.mesh.advertise), { code, message: there })
    }
    await until(
      async () => (await metric(a.metrics, 'constellation_mesh_refused_peers_total', { reason })) === 5,
    )
    t.match(loud(a.lines), [{ level: WARN, msg: `refused peer at 127.0.0.1:` }])
    t.match(loud(stranger.lines), [{ level: WARN, msg: `refused peer at ${a.mesh.advertise}: ${there}` }])
    t.equal(loud(a.lines).length, 1)
    t.equal(loud(stranger.lines).length, 1)
    t.ok(loud(a.lines)[0]?.msg.endsWith(here))
    t.equal(await metric(a.metrics, 'constellation_mesh_refused_peers_total', { reason: 'handshake' }), 0)
    t.same(stranger.events, [])
    t.same(stranger.mesh.connected(), [])
    t.same(
      a.events.map((event) => event.peer),
      [good.mesh.id],
    )
    t.equal(text(await a.mesh.request(good.mesh.id, 'echo', bytes('x'), { timeoutMs: 20_000 })), 'x')
  })
}

t.test('two nodes connect whenever they share a key, whichever is the primary of either', async (t) => {
  const base = t.testdir()
  const [before, after, last] = Array.from({ length: 3 }, () => parseClusterKey(generateClusterKey()))
  if (!before || !after || !last) throw new Error('unreachable')
  const old = await makeNode(t, base, { keys: [before] })
  const both = await makeNode(t, base, { keys: [before, after] })
  const next = await makeNode(t, base, { keys: [after, before] })
  const done = await makeNode(t, base, { keys: [after, last] })
  await Promise.all([old.mesh.start(), both.mesh.start(), next.mesh.start(), done.mesh.start()])
  t.equal(await both.mesh.dial(old.mesh.advertise), old.mesh.id)
  t.equal(await both.mesh.dial(next.mesh.advertise), next.mesh.id)
  t.equal(await next.mesh.dial(old.mesh.advertise), old.mesh.id)
  t.equal(await done.mesh.dial(both.mesh.advertise), both.mesh.id)
  await t.rejects(old.mesh.dial(done.mesh.advertise), { code: 'MSH_WRONG_KEY' })
  await t.rejects(done.mesh.dial(old.mesh.advertise), { code: 'MSH_WRONG_KEY' })
})

t.test('keys change under standing connections, and a removed key lets nobody in any more', async (t) => {
  const base = t.testdir()
  const [before, after] = [parseClusterKey(generateClusterKey()), parseClusterKey(generateClusterKey())]
  const a = await makeNode(t, base, { keys: [before] })
  const b = await makeNode(t, base, { keys: [before] })
  b.mesh.onRequest('echo', async (_from, payload) => payload)
  await Promise.all([a.mesh.start(), b.mesh.start()])
  await a.mesh.dial(b.mesh.advertise)
  for (const node of [a, b]) node.mesh.setKeys([after])
  t.equal(text(await a.mesh.request(b.mesh.id, 'echo', bytes('x'), { timeoutMs: 20_000 })), 'x')
  const late = await makeNode(t, base, { keys: [before] })
  const current = await makeNode(t, base, { keys: [after] })
  await Promise.all([late.mesh.start(), current.mesh.start()])
  await t.rejects(late.mesh.dial(a.mesh.advertise), { code: 'MSH_WRONG_KEY' })
  t.equal(await current.mesh.dial(a.mesh.advertise), a.mesh.id)
  t.same(
    b.events.map((event) => event.type),
    ['connected'],
  )
  t.throws(() => a.mesh.setKeys(Array.from({ length: 9 }, () => after)), { code: 'MSH_KEY_FILE' })
})

/** Writes to the port and resolves with what came back when the node has closed the connection. */
function throwAt(address: string, ...chunks: readonly Uint8Array[]): Promise<Buffer> {
  const [host, port] = address.split(':')
  return new Promise((resolve) => {
    const socket = connect({ host, port: Number(port) })
    const received: Buffer[] = []
    socket.on('error', () => {})
    socket.on('close', () => resolve(Buffer.concat(received)))
    socket.on('connect', () => {
      for (const chunk of chunks) socket.write(chunk)
    })
    socket.on('data', (data) => received.push(data))
  })
}

const line = (word: string) => Buffer.concat([Uint8Array.of(word.length + 1), Buffer.from(`${word}\n`)])

t.test('junk at the port is refused quietly and harms nobody', async (t) => {
  const base = t.testdir()
  const a = await makeNode(t, base, { limits: { handshakeTimeoutMs: 3_000 } })
  const good = await makeNode(t, base)
  good.mesh.onRequest('echo', async (_from, payload) => payload)
  await Promise.all([a.mesh.start(), good.mesh.start()])
  await a.mesh.dial(good.mesh.advertise)
  const hello = [line('/multistream/1.0.0'), line('/constellation/noise')]
  const huge = Buffer.concat([Uint8Array.of(255, 255), randomBytes(1024 * 1024)])
  const before = process.memoryUsage().rss
  await Promise.all([
    throwAt(a.mesh.advertise, randomBytes(64)),
    throwAt(a.mesh.advertise, randomBytes(1024 * 1024)),
    throwAt(a.mesh.advertise, Buffer.from('GET / HTTP/1.1\r\nHost: x\r\n\r\n')),
    throwAt(a.mesh.advertise, ...hello, randomBytes(300)),
    throwAt(a.mesh.advertise, ...hello, huge),
    throwAt(
      a.mesh.advertise,
      ...hello,
      Uint8Array.of(0, 32),
      randomBytes(32),
      Uint8Array.of(0, 9),
      randomBytes(9),
    ),
  ])
  t.ok(process.memoryUsage().rss - before < 64 * 1024 * 1024, 'memory is bounded')
  await until(
    async () =>
      (await metric(a.metrics, 'constellation_mesh_refused_peers_total', { reason: 'handshake' })) === 6,
  )
  t.ok(loud(a.lines).length <= 1, JSON.stringify(loud(a.lines)))
  t.same(
    a.events.map((event) => event.peer),
    [good.mesh.id],
  )
  t.equal(text(await a.mesh.request(good.mesh.id, 'echo', bytes('x'), { timeoutMs: 20_000 })), 'x')
  const late = await makeNode(t, base)
  await late.mesh.start()
  t.equal(await late.mesh.dial(a.mesh.advertise), a.mesh.id)
})

t.test('who proposes one encryption after the other is cut off, not answered', async (t) => {
  const a = await makeNode(t, t.testdir())
  await a.mesh.start()
  // To answer these took seconds, in which the node did nothing else.
  const proposals = Array.from({ length: 20_000 }, () => line('x'))
  const answer = await throwAt(a.mesh.advertise, line('/multistream/1.0.0'), Buffer.concat(proposals))
  t.ok(answer.length < 1_000, `answered with ${answer.length} bytes`)
})

t.test('a peer that encrypts but proves nothing is never spoken with', async (t) => {
  const base = t.testdir()
  const a = await makeNode(t, base, { limits: { handshakeTimeoutMs: 1_000 } })
  a.mesh.onMessage('x', () => t.fail('a stranger was heard'))
  await a.mesh.start()
  const behaviours: ((connection: MessageStream) => void)[] = [
    () => {},
    (connection) => connection.send(new Uint8Array(64).fill(1)),
    (connection) => connection.send(new Uint8Array(2 * 1024 * 1024).fill(255)),
    (connection) => connection.send(Buffer.concat([Uint8Array.of(65, 1), randomBytes(64)])),
  ]
  for (const behave of behaviours) {
    const stranger = await startStranger(t, behave)
    const connection = await stranger.dial(a.mesh.advertise)
    const spoken = connection?.newStream('/constellation/x/1', { signal: AbortSignal.timeout(2_000) })
    await t.rejects(spoken ?? Promise.reject(new Error('no connection')))
  }
  const refused = (reason: string) => metric(a.metrics, 'constellation_mesh_refused_peers_total', { reason })
  // The one that sends 2 MB is cut off in or after the encryption. The last one names a cluster at random and is told that it is
  // another one.
  await until(async () => (await refused('proof')) + (await refused('handshake')) === 3)
  await until(async () => (await refused('wrong_cluster')) === 1)
  t.same(a.events, [])
  t.same(
    loud(a.lines).map((line) => line.level),
    [INFO, WARN],
  )
})

t.test('who opens connections and says nothing keeps nobody out', async (t) => {
  const base = t.testdir()
  const a = await makeNode(t, base)
  await a.mesh.start()
  const [host, port] = a.mesh.advertise.split(':')
  const cut = () => metric(a.metrics, 'constellation_mesh_refused_peers_total', { reason: 'too_many' })
  const silent = (localAddress: string, count: number) => {
    const sockets = Array.from({ length: count }, () =>
      connect({ host, port: Number(port), localAddress }).on('error', () => {}),
    )
    t.teardown(() => {
      for (const socket of sockets) socket.destroy()
    })
  }
  const letsMembersIn = async () => {
    const good = await makeNode(t, base)
    await good.mesh.start()
    t.equal(await good.mesh.dial(a.mesh.advertise), a.mesh.id)
    await good.mesh.stop()
  }
  await t.test('from the address of a member', async (t) => {
    silent('127.0.0.1', 100)
    await until(async () => (await cut()) === 36)
    await letsMembersIn()
    t.equal(loud(a.lines).length, 1)
  })
  await t.test('from many addresses', async () => {
    const before = await cut()
    for (let i = 2; i <= 7; i += 1) silent(`127.0.0.${i}`, 60)
    await until(async () => (await cut()) > before)
    await letsMembersIn()
  })
})

t.test('a peer that has proved nothing is not believed, and nothing that it says is repeated', async (t) => {
  const base = t.testdir()
  const member = await makeNode(t, base)
  await member.mesh.start()
  for (const [what, verdict] of Object.entries(CLAIMS)) {
    const starting = await makeNode(t, base, {}, 'debug')
    await starting.mesh.start()
    const stranger = await startStranger(t, claim(verdict))
    await stranger.dial(starting.mesh.advertise)
    await t.rejects(starting.mesh.dial(stranger.address), {
      code: 'MSH_WRONG_KEY',
      message: `refused peer at ${stranger.address}: it does not hold our cluster key`,
    })
    t.equal(starting.mesh.identityInUseAt, null, what)
    t.equal(await starting.mesh.dial(member.mesh.advertise), member.mesh.id, `${what}: members let it in`)
    t.notMatch(JSON.stringify(starting.lines), SAID_BY_A_STRANGER)
  }
})
