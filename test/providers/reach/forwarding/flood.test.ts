// @long: run by `npm run test:long`

import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import t from 'tap'
import { FakeTimers } from '../../../fake-timers.ts'
import { outcome, serve } from '../hosts.ts'
import { NEEDS_ADDRESS, scene } from './scene.ts'

const FLOWS_MAX = 2048
/** Each round is one second on the clocks of the agents. */
const CLIENTS_PER_ROUND = 6_000
const DATAGRAM = Buffer.alloc(1200)

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc')

async function used() {
  collect()
  await setImmediate()
  collect()
  const { heapUsed, external, rss } = process.memoryUsage()
  return { liveMb: (heapUsed + external) / 1e6, residentMb: rss / 1e6, files: readdirSync('/dev/fd').length }
}

t.setTimeout(180_000)
t.test('a flood of new clients does not grow memory', { ...NEEDS_ADDRESS, timeout: 180_000 }, async (t) => {
  const clock = new FakeTimers()
  const { a, b, udp, announce } = await scene(t, { a: clock, b: clock })
  const tunnel = await announce(b, 'web', { port: (await serve(t, (socket) => socket.end('web'))).port })
  const { front, client } = await udp()
  const vpn = await client()
  for (const word of ['hello', 'again']) await vpn.ask(word)
  let clients = 0
  const sendFromNewAddress = async () => {
    await using socket = createSocket('udp4')
    await once(socket.bind(0, `127.1.${++clients >> 8}.${clients & 255}`), 'listening')
    await new Promise((resolve) => socket.send(DATAGRAM, front.address().port, '127.0.0.2', resolve))
  }
  const figures = [await used()]
  for (let round = 0; round < 6; round++) {
    for (let sent = 0; sent < CLIENTS_PER_ROUND; sent += 20) {
      await Promise.all(Array.from({ length: 20 }, sendFromNewAddress))
      await vpn.ask('still here')
    }
    t.same([await a.metric('flows'), await b.metric('flows')], [FLOWS_MAX, FLOWS_MAX])
    t.match(await outcome(tunnel.dial().end()), { text: 'web' }, 'tunnels go on')
    figures.push(await used())
    clock.advance(1000)
  }
  for (const each of figures) t.comment(JSON.stringify(each))
  const [idle, , full] = figures
  const last = figures.at(-1)
  t.equal(await a.metric('datagrams_total', { result: 'refused' }), 6 * (CLIENTS_PER_ROUND - FLOWS_MAX + 1))
  t.ok(full.liveMb - idle.liveMb < 30, 'the full tables of both agents take less than 30 MB')
  t.ok(last.liveMb - full.liveMb < 2, '24,000 further clients add less than 2 MB')
  t.ok(last.files - idle.files < FLOWS_MAX + 20, 'one file for each flow')
  t.equal(String(await (await client()).ask('new')), 'new', 'a second later, new clients are served')
})
