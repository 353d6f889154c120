import t from 'tap'
import { dial, harness, listen, readAll } from '../harness.ts'

const request = (line: string, body = ''): string =>
  `${line} HTTP/1.1\r\nHost: x\r\nContent-Length: ${body.length}\r\n\r\n${body}`
const LAST = 'GET /healthz HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n'
const LARGE = 'x'.repeat(200_000)
/** Each with the value that it leaves. */
const WRITES = [
  [request('PUT /v1/kv/k', 'v'), 'v'],
  [request('PUT /v1/kv/k'), ''],
  [request('PUT /v1/kv/k', LARGE), LARGE],
  [request('PUT /v1/txn', '[{"KV":{"Verb":"set","Key":"k","Value":"dHhu"}}]'), 'txn'],
  [request('DELETE /v1/kv/k'), undefined],
] as const

t.test('of two writes that a client sends without waiting, the second counts', async (t) => {
  const { app, consensus } = harness()
  t.teardown(() => app.close())
  const port = await listen(app)
  for (const before of ['', request('PUT /v1/kv/other', 'v')]) {
    for (const [i, [first]] of WRITES.entries()) {
      for (const [j, [second, value]] of WRITES.entries()) {
        await readAll(await dial(port, before + first + second + LAST))
        t.equal(consensus.state.kvGet('k')?.value.length, value?.length, `write ${i}, then ${j}`)
      }
    }
  }
})

t.test('a write does not overtake one that takes longer', async (t) => {
  const { app, consensus } = harness()
  t.teardown(() => app.close())
  const propose = consensus.propose.bind(consensus)
  consensus.propose = async (command, options) => {
    for (let turn = 0; command.type === 'kv.set' && turn < 20; turn++) await new Promise(setImmediate)
    return propose(command, options)
  }
  await readAll(
    await dial(await listen(app), request('PUT /v1/kv/k', 'v') + request('DELETE /v1/kv/k') + LAST),
  )
  t.strictSame(
    consensus.proposals.map(({ command }) => command.type),
    ['kv.set', 'kv.delete'],
  )
})
