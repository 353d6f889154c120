import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import t, { type Test } from 'tap'
import { until } from '../../../until.ts'
import { dial, harness, listen } from '../harness.ts'

const LARGE = 'x'.repeat(100_000)
const head = (line: string, more = ''): string =>
  `${line} HTTP/1.1\r\nHost: localhost\r\nX-A: 1\r\n${more}\r\n`
const CONNECT = head('CONNECT localhost:80')
const REQUESTS = {
  'a blocking query': head('GET /v1/kv/large?index=INDEX'),
  'a stream': head('GET /v1/agent/monitor'),
  'a large answer': head('GET /v1/kv/large?raw'),
  'a body': head('PUT /v1/kv/a', `Content-Length: ${LARGE.length}\r\n`),
}

/** A server that holds requests for as long as `seen.held` says, as access control and the limits do. */
async function server(t: Test) {
  const { app, metrics, consensus } = harness({}, { limits: { transferBytesMax: 1.5 * LARGE.length } })
  const seen = { requests: 0, held: Promise.resolve() as Promise<unknown> }
  app.addHook('onRequest', async () => {
    seen.requests++
    await seen.held
  })
  t.teardown(() => app.close())
  const write = async (key: string) =>
    (await app.inject({ method: 'PUT', url: `/v1/kv/${key}`, body: LARGE })).statusCode
  const gauge = async (name: string) =>
    (await metrics.getSingleMetric(`constellation_http_${name}`)?.get())?.values[0]?.value
  const port = await listen(app)
  await write('large')
  const closed = once(app.server, 'connection').then(
    ([socket]) => new Promise((resolve) => (socket as Socket).once('close', resolve)),
  )
  const left = async () => {
    await closed
    return {
      write: await write('other'),
      parked: await gauge('blocking_queries'),
      unread: await gauge('unread_bytes'),
    }
  }
  return { index: String(consensus.state.kvGet('large')?.modifyIndex), port, seen, closed, left, gauge }
}

for (const [what, request] of Object.entries(REQUESTS)) {
  for (const how of ['held', 'behind another', 'held behind another', 'before a CONNECT']) {
    t.test(`${what} leaves nothing behind if its client goes while it is ${how}`, async (t) => {
      const { port, index, seen, closed, left } = await server(t)
      const sent = how === 'held' ? [request] : [REQUESTS['a stream'], request]
      if (how.startsWith('held')) seen.held = closed
      const socket = await dial(
        port,
        sent.join('').replace('INDEX', index) + (how === 'before a CONNECT' ? CONNECT : ''),
      )
      await until(() => seen.requests > sent.length, { why: 'the requests arrive' })
      socket.destroy()
      t.same(await left(), { write: 200, parked: 0, unread: 0 })
    })
  }
}

t.test('a client that resets its connection after CONNECT does not end the process', async (t) => {
  const { port, left } = await server(t)
  const socket = await dial(port, CONNECT)
  socket.resetAndDestroy()
  t.has(await left(), { write: 200 })
})

t.test('a client that keeps its end open after CONNECT loses the connection', async (t) => {
  const { port, gauge } = await server(t)
  const socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true })
  socket.write(CONNECT)
  t.match(String(await once(socket, 'data')), /^HTTP\/1.1 400/)
  await until(async () => (await gauge('connections')) === 0, { why: 'it is closed' }).finally(() =>
    socket.destroy(),
  )
})
