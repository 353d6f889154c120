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
