import t from 'tap'
import { until } from '../../../until.ts'
import { dial, harness, listen, readAll } from '../harness.ts'

const WRITE = 'PUT /v1/kv/k HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\nv'

const { app, consensus } = harness()
const port = await listen(app)
t.teardown(() => app.close())

/** Lets all further writes hang, and collects their signals. */
function hangingWrites(): AbortSignal[] {
  const signals: AbortSignal[] = []
  const propose = (_command: unknown, { signal }: { signal: AbortSignal }): Promise<never> => {
    signals.push(signal)
    return new Promise(() => {})
  }
  Object.assign(consensus, { propose })
  return signals
}

t.test('a stale read is answered although its client has closed its side', async (t) => {
  const socket = await dial(port, '')
  socket.end('GET /v1/kv/k?stale HTTP/1.1\r\nHost: x\r\n\r\n')
  t.match(await readAll(socket), /^HTTP\/1\.1 404/)
})

t.test('a write is given up when its client goes away, and that of another client is not', async (t) => {
  const signals = hangingWrites()
  const [leaves, stays] = [await dial(port, WRITE), await dial(port, WRITE)]
  await until(() => signals.length === 2, { why: 'both writes wait' })
  leaves.destroy()
  await until(() => signals.some(({ aborted }) => aborted), { why: 'a write is given up' })
  t.equal(signals.filter(({ aborted }) => aborted).length, 1)
  stays.destroy()
})

t.test('requests that are under way together on one connection share no signal', async (t) => {
  const signals = hangingWrites()
  // Only reads are under way together.
  const { read } = consensus
  t.teardown(() => Object.assign(consensus, { read }))
  Object.assign(consensus, { read: consensus.propose })
  const socket = await dial(port, 'GET /v1/kv/k HTTP/1.1\r\nHost: x\r\n\r\n'.repeat(3))
  await until(() => signals.length === 3, { why: 'all reads wait' })
  t.equal(new Set(signals).size, 3)
  socket.destroy()
})
