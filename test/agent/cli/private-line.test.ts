import { Readable } from 'node:stream'
import t from 'tap'
import { CliIo } from '../../../agent/cli/io.ts'
import { connectPrivately } from '../../../agent/cli/private-line.ts'
import { tablesOf } from '../../../agent/contract/tables.ts'

t.test('keys go only to this host, or over HTTPS', async (t) => {
  const sink = { write: () => {} }
  const io = new CliIo({ env: {}, stdin: Readable.from([]), stdout: sink, stderr: sink }, tablesOf([]))
  // Making a client opens no connection.
  const clientFor = (httpAddr: string) => connectPrivately({ httpAddr, isWithoutToken: true }, io, 'keys')
  for (const address of [
    '127.0.0.1:1',
    'localhost:1',
    '[::1]:1',
    'unix:///nowhere',
    'https://agent.invalid:1',
  ])
    await t.resolves(clientFor(address), address)
  for (const address of ['203.0.113.9:1', 'http://agent.invalid:1', '127.0.0.1.invalid:1'])
    await t.rejects(clientFor(address), { message: /must not cross the network in clear text/ }, address)
})
