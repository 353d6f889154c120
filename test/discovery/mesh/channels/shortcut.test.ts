import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'
import { mock } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { AbstractMessageStream } from '@libp2p/utils'
import type { Test } from 'tap'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'
import { makeNode } from '../cluster.ts'

const PATIENT = { timeoutMs: 10_000 }

/** Two nodes with an open channel. What the first sends passes `relay.cut`, which answers the pieces to forward. */
async function pair(t: Test) {
  const base = t.testdir()
  const [a, b] = [await makeNode(t, base), await makeNode(t, base)]
  const received: Uint8Array[] = []
  b.mesh.onMessage('x', (_from, payload) => received.push(payload))
  b.mesh.onRequest('x', async (_from, payload) => payload)
  await Promise.all([a.mesh.start(), b.mesh.start()])
  const relay = { cut: (chunk: Buffer): Buffer[] => [chunk] }
  async function* forward(chunks: AsyncIterable<Buffer>) {
    for await (const chunk of chunks) for (const piece of relay.cut(chunk)) yield await nextTurn(piece)
  }
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host: '127.0.0.1', port: Number(b.mesh.advertise.split(':')[1]), noDelay: true })
    pipeline(near, forward, far, () => {})
    pipeline(far, near, () => {})
  })
  t.teardown(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  await a.mesh.dial(`127.0.0.1:${(server.address() as AddressInfo).port}`)
  const echo = () => a.mesh.request(b.mesh.id, 'x', Uint8Array.of(1), PATIENT)
  await echo()
  return { a, b, relay, received, echo }
}

t.test('small messages pass none of the queues of libp2p', async (t) => {
  const sends = mock.method(AbstractMessageStream.prototype, 'send')
  const reads = mock.method(AbstractMessageStream.prototype, 'onData')
  t.teardown(() => mock.restoreAll())
  const calls = () => sends.mock.callCount() + reads.mock.callCount()
  const { echo } = await pair(t)
  const before = calls()
  t.ok(before > 0, 'the handshake passes them')
  for (let i = 0; i < 100; i++) await echo()
  t.ok(calls() - before < 100, `${calls() - before} calls; without the shortcut each echo makes 12`)
})

t.test('messages of all sizes keep their order when packets are split and windows fill', async (t) => {
  const { a, b, relay, received, echo } = await pair(t)
  let chunks = 0
  relay.cut = (chunk) => {
    const at = [0, 1, 0, 2, 15, 0, chunk.length - 1][chunks++ % 7]
    return [chunk.subarray(0, at), chunk.subarray(at)]
  }
  const sizes = [0, 1, 1_170, 1_200, 65_498, 7, 65_499, 30, 300_000, 5, 60_000]
  const sent = Array.from({ length: 110 }, (_, i) => Buffer.alloc(sizes[i % sizes.length] ?? 0, i))
  for (const [i, payload] of sent.entries()) {
    a.mesh.send(b.mesh.id, 'x', payload)
    await (i % 8 === 0 ? echo() : nextTurn())
  }
  await echo()
  t.equal(received.length, sent.length)
  t.ok(received.every((payload, i) => sent[i]?.equals(payload)))
})

for (const [what, cut, delivered] of [
  ['damaged', (chunk: Buffer) => [chunk.fill(0, chunk.length - 8)], 0],
  ['repeated', (chunk: Buffer) => [chunk, chunk], 1],
] as const) {
  t.test(`a ${what} packet ends the connection and is not delivered`, async (t) => {
    const { a, b, relay, received } = await pair(t)
    relay.cut = (chunk) => (chunk.length > 900 ? cut(chunk) : [chunk])
    a.mesh.send(b.mesh.id, 'x', new Uint8Array(900))
    await until(() => b.events.some(({ type }) => type === 'disconnected'))
    t.equal(received.length, delivered)
  })
}
