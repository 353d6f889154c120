import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { decode, encode } from 'dns-packet'
import type { Test } from 'tap'
import { type Pebble, startPebble } from '../pebble.ts'

/** Starts pebble until the end of the test, with a name server of its own that gives each name this address. */
export async function startCa(t: Test, addressOf = (_name: string) => '127.0.0.1'): Promise<Pebble> {
  const server = createSocket('udp4', (message, { port, address }) => {
    const { id, questions = [] } = decode(message)
    const answers = questions.flatMap(({ type, name }) =>
      type === 'A' ? { type, name, data: addressOf(name) } : [],
    )
    server.send(encode({ type: 'response', id, questions, answers }), port, address)
  })
  await once(server.bind(0, '127.0.0.1'), 'listening')
  const pebble = await startPebble({ dnsServer: `127.0.0.1:${server.address().port}` })
  t.teardown(async () => {
    server.close()
    await pebble.stop()
  })
  return pebble
}
