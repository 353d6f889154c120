import { once } from 'node:events'
import type { Socket } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import t, { type Test } from 'tap'
import type { HttpLimits } from '../../../../agent/http/server.ts'
import { until } from '../../../until.ts'
import { dial, harness, listen, readAll } from '../harness.ts'

const VALUE = Buffer.alloc(512 * 1024, 'v')
/** More than the system takes of an answer that nobody reads. */
const KEYS = 40
const ASK_ALL = 'GET /v1/kv/?recurse HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n'

/** What comes on a connection that was not read until now. */
function readOn(socket: Socket): Promise<string> {
  const all = readAll(socket)
  socket.resume()
  return all
}

/** A server with many keys. */
async function server(t: Test, limits: Partial<HttpLimits>) {
  const { app, metrics } = harness({}, { limits })
  const port = await listen(app)
  for (let i = 0; i < KEYS; i++) await app.inject({ method: 'PUT', url: `/v1/kv/${i}`, payload: VALUE })
  const sockets: Socket[] = []
  t.teardown(async () => {
    for (const socket of sockets) socket.destroy()
    await app.close()
  })
  const metric = async (name: string) => (await metrics.getSingleMetric(name)?.get())?.values[0]?.value
  return {
    app,
    port,
    /** Sends a request and reads nothing of the answer. */
    async ask(request: string): Promise<Socket> {
      const socket = await dial(port, request)
      socket.pause()
      sockets.push(socket)
      return socket
    },
    unread: async () => (await metric('constellation_http_unread_bytes')) ?? 0,
    dropped: () => metric('constellation_http_unread_answers_total'),
  }
}

t.test('a client that takes nothing of its answer is given up, a slow one is not', async (t) => {
  const { ask, unread, dropped } = await server(t, { stalledMsMax: 1_000 })
  const slow = await ask(ASK_ALL)
  const stuck = await ask(ASK_ALL)
  let bytes = 0
  slow.on('data', (chunk: Buffer) => {
    bytes += chunk.length
    slow.pause()
    void delay(5).then(() => slow.resume())
  })
  const done = once(slow, 'close')
  slow.resume()
  await until(async () => (await dropped()) === 1, { why: 'the stuck one is given up' })
  await done
  t.ok(bytes > KEYS * VALUE.length)
  t.equal(await dropped(), 1)
  t.equal(await unread(), 0)
  t.ok((await readOn(stuck)).length < bytes)
})

t.test('the answer that has been unread the longest makes room for another', async (t) => {
  const answerBytes = KEYS * VALUE.length * (4 / 3)
  const { app, ask, unread, dropped } = await server(t, { transferBytesMax: 2.5 * answerBytes })
  const clients: Socket[] = []
  for (let i = 1; i <= 3; i++) {
    // Without a change all clients would share one answer.
    await app.inject({ method: 'PUT', url: '/v1/kv/round', payload: `${i}` })
    clients.push(await ask(ASK_ALL))
    await until(
      async () => (await unread()) > Math.min(i, 2) * answerBytes && (i < 3 || (await dropped()) === 1),
      {
        why: `answer ${i} is on its way`,
      },
    )
  }
  const lengths = (await Promise.all(clients.map(readOn))).map(({ length }) => length > answerBytes)
  t.strictSame(lengths, [false, true, true])
  await until(async () => (await unread()) === 0, { why: 'nothing is unread' })
})

t.test('bodies under way have a bound together', async (t) => {
  const { ask, port } = await server(t, { transferBytesMax: 3 * VALUE.length })
  const head = `PUT /v1/kv/k HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: ${VALUE.length}\r\n\r\n`
  const slow: Socket[] = []
  for (let i = 0; i < 3; i++) slow.push(await ask(head))
  const refused = await until(async () => {
    const answer = await readAll(await dial(port, Buffer.concat([Buffer.from(head), VALUE])))
    return answer.startsWith('HTTP/1.1 503 ') && answer
  })
  t.match(refused, /Too much is being sent to this node at once$/)
  t.match(
    await readAll(await dial(port, 'GET /v1/kv/1 HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n')),
    /^HTTP\/1\.1 200 /,
  )
  for (const socket of slow) socket.write(VALUE)
  for (const answer of await Promise.all(slow.map(readOn))) t.match(answer, /^HTTP\/1\.1 200 /)
  t.match(await readAll(await dial(port, Buffer.concat([Buffer.from(head), VALUE]))), /^HTTP\/1\.1 200 /)
})

t.test('a query that waits behind a large answer may wait longer than that answer', async (t) => {
  // The client runs in this process, so the limit must outlast a pause of the process on a busy machine.
  const { ask } = await server(t, { stalledMsMax: 1_500 })
  const waits = `GET /v1/kv/0?index=${KEYS + 7}&wait=5s HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n`
  const socket = await ask(`GET /v1/kv/?recurse HTTP/1.1\r\nHost: x\r\n\r\n${waits}`)
  t.equal((await readOn(socket)).match(/HTTP\/1\.1 200 /g)?.length, 2)
})
