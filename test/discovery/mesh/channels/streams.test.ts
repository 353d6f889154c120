import { Socket } from 'node:net'
import { mock } from 'node:test'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'
import { bytes, makeNode, metric } from '../cluster.ts'

const CHANNELS = ['x', 'y', 'z']

t.test('one stream per channel and direction, however much is sent at once', async (t) => {
  const base = t.testdir()
  const a = await makeNode(t, base)
  const b = await makeNode(t, base)
  let messages = 0
  for (const { mesh } of [a, b]) {
    for (const channel of CHANNELS) {
      mesh.onRequest(channel, async (_from, payload) => payload)
      mesh.onMessage(channel, () => {
        messages += 1
      })
    }
    await mesh.start()
  }
  await a.mesh.dial(b.mesh.advertise)
  await until(() => a.events.length === 1 && b.events.length === 1)
  const streams = () => metric(a.metrics, 'constellation_mesh_streams')
  // Gossip has one stream in each direction.
  await until(async () => (await streams()) === 2, { why: streams })
  const rounds = 30
  for (let i = 0; i < rounds; i += 1) {
    const asked = CHANNELS.flatMap((channel) =>
      [
        [a, b],
        [b, a],
      ].map(([from, to]) => {
        if (from === undefined || to === undefined) throw new Error('unreachable')
        from.mesh.send(to.mesh.id, channel, bytes('x'))
        return from.mesh.request(to.mesh.id, channel, bytes('x'), { timeoutMs: 5_000 })
      }),
    )
    await Promise.all(asked)
  }
  await until(() => messages === rounds * CHANNELS.length * 2)
  t.equal(await streams(), 2 + CHANNELS.length * 2)
  t.equal(await metric(a.metrics, 'constellation_mesh_connections'), 1)
})

t.test('a silent connection gets one ping, however many channels it has', async (t) => {
  const base = t.testdir()
  let now = 0
  const a = await makeNode(t, base, { limits: { keepAliveMs: 10 } }, 'info', () => now)
  const b = await makeNode(t, base)
  for (const channel of CHANNELS) b.mesh.onRequest(channel, async (_from, payload) => payload)
  await Promise.all([a.mesh.start(), b.mesh.start()])
  await a.mesh.dial(b.mesh.advertise)
  for (const channel of CHANNELS) await a.mesh.request(b.mesh.id, channel, bytes('x'), { timeoutMs: 5_000 })
  const frames = (direction: string) => metric(a.metrics, 'constellation_mesh_frames_total', { direction })
  now += 10
  await until(async () => (await frames('in')) > CHANNELS.length)
  t.equal(await frames('out'), CHANNELS.length + 1)
})

t.test('a message waits for the dial that is under way, and makes no second handshake', async (t) => {
  const base = t.testdir()
  const a = await makeNode(t, base)
  const b = await makeNode(t, base)
  b.mesh.onRequest('x', async (_from, payload) => payload)
  await Promise.all([a.mesh.start(), b.mesh.start()])
  a.mesh.setAddress(b.mesh.id, b.mesh.advertise)
  const sockets = mock.method(Socket.prototype, 'connect')
  t.teardown(() => sockets.mock.restore())
  await Promise.all([
    a.mesh.dial(b.mesh.advertise),
    a.mesh.request(b.mesh.id, 'x', bytes('x'), { timeoutMs: 5_000 }),
  ])
  t.equal(sockets.mock.callCount(), 1)
})
