import { Duplex } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { Carrier } from '../../../../providers/reach/bytes/carrier.ts'
import { FRAME, frameHeader } from '../../../../providers/reach/bytes/frames.ts'
import { BUFFERED_BYTES_MAX } from '../../../../providers/reach/bytes/stream.ts'
import { FakeTimers } from '../../../fake-timers.ts'
import { counters } from '../counters.ts'
import { flood, type Line, pair } from './pair.ts'

const KB = 1024
const lan = (): Line => ({ delayMs: 1, bytesPerMs: 100_000 })
/** 10 Mbit/s. */
const uplink = (): Line => ({ delayMs: 10, bytesPerMs: 1250 })

/** The share of the line that a download uses during the next two seconds. */
async function shareOf(
  line: Line,
  run: (ms: number) => Promise<number>,
  arrived: () => number,
): Promise<number> {
  const before = arrived()
  const ms = await run(2000)
  return (arrived() - before) / ms / line.bytesPerMs
}

t.test('a reader that never reads holds its first window, and delays no other stream', async (t) => {
  const { open, download, run, usage } = pair(lan())
  const [stuck, server] = await open()
  flood(server)
  const arrived = await download()
  await run(200)
  t.ok(usage.bufferedBytes > 0 && usage.bufferedBytes <= 128 * KB, `${usage.bufferedBytes} bytes wait`)
  t.ok(arrived() > 10_000 * KB)
  stuck.destroy()
  await run(50)
  t.same([usage.bufferedBytes, server.destroyed], [0, true])
})

t.test('a reader that stops after a fast start holds at most the largest window', async (t) => {
  const { open, run, usage } = pair(lan())
  const [client, server] = await open()
  flood(server)
  client.resume()
  await run(100)
  client.pause()
  await run(200)
  t.ok(usage.bufferedBytes > 512 * KB && usage.bufferedBytes <= 2200 * KB, `${usage.bufferedBytes} bytes`)
  t.equal(client.destroyed, false)
})

t.test(
  'when the agent holds too much, a stream with a large window is reset and a new one is not',
  async (t) => {
    const { open, run, usage } = pair(lan())
    const [[large, largeServer], [small, smallServer]] = [await open(), await open()]
    flood(largeServer)
    large.resume()
    await run(100)
    large.pause()
    usage.bufferedBytes += BUFFERED_BYTES_MAX
    flood(smallServer)
    await run(200)
    t.same([large.destroyed, largeServer.destroyed, small.destroyed], [true, true, false])
  },
)

t.test('200 readers that keep up at first and then all stop are not reset', async (t) => {
  const { open, run, usage } = pair({ delayMs: 1, bytesPerMs: 1_000_000 })
  const streams = []
  for (let i = 0; i < 200; i++) streams.push(await open())
  let stopped = 0
  for (const [client, server] of streams) {
    // So much fits into the buffers of the kernel.
    let room = 2500 * KB
    client.on('data', ({ length }: Buffer) => {
      room -= length
      if (room <= 0 && client.pause()) stopped++
    })
    flood(server)
  }
  await run(5000, () => stopped === 200)
  await run(500)
  t.same([stopped, streams.filter(([client]) => client.destroyed).length], [200, 0])
  t.ok(usage.bufferedBytes < BUFFERED_BYTES_MAX, 'and new connections are not busy')
  for (const [client] of streams) client.destroy()
  t.match(usage, { bufferedBytes: 0, wideStreams: 0 })
})

t.test('a few bytes that wait do not keep the large buffer in which they arrived', async (t) => {
  const [client] = await pair(lan()).open()
  client.takeData(Buffer.alloc(64 * KB).subarray(0, 10), true)
  t.equal(client.read().buffer.byteLength, 10)
})

t.test('one download fills the line, be it slow, fast or long', async (t) => {
  for (const line of [uplink(), { delayMs: 25, bytesPerMs: 12_500 }, { delayMs: 300, bytesPerMs: 1250 }]) {
    const { download, run } = pair(line)
    const arrived = await download()
    await run(30 * line.delayMs)
    const share = await shareOf(line, run, arrived)
    t.ok(share > 0.85, `${share} of ${JSON.stringify(line)}`)
  }
})

t.test('a download recovers when others make the round trip longer', async (t) => {
  const line = uplink()
  const { download, run } = pair(line)
  const arrived = await download()
  await run(1000)
  line.delayMs = 200
  await run(10_000)
  t.ok((await shareOf(line, run, arrived)) > 0.85)
})

t.test('beside 20 downloads on a slow line, an answer waits for none of them', async (t) => {
  const { download, open, run } = pair(uplink())
  const downloads = []
  for (let i = 0; i < 20; i++) downloads.push(await download())
  const [client, server] = await open()
  await run(1000)
  const before = downloads.map((arrived) => arrived())
  await run(10_000)
  const shares = downloads.map((arrived, i) => arrived() - before[i])
  t.ok(Math.min(...shares) > 0.9 * Math.max(...shares), 'they share the line evenly')
  for (let i = 1; i <= 5; i++) {
    server.write('head')
    server.write('body')
    const ms = await run(10_000, () => client.readableLength === 8 * i)
    t.ok(ms < 120, `${ms} ms`)
    await run(130)
  }
})

t.test('an answer does not wait for a long frame of each of 50 downloads that have just begun', async (t) => {
  const { open, run } = pair({ delayMs: 50, bytesPerMs: 250 })
  const streams = []
  for (let i = 0; i <= 50; i++) streams.push(await open())
  const [[client, server], ...downloads] = streams
  server.write(Buffer.alloc(500 * KB))
  client.resume()
  await run(3000)
  client.pause()
  for (const [, each] of downloads) flood(each)
  server.write('answer')
  const ms = await run(10_000, () => client.readableLength > 0)
  t.ok(ms < 1000, `${ms} ms`)
})

t.test('200 downloads on a fast line keep long frames', async (t) => {
  const { download, run, owner } = pair({ delayMs: 1, bytesPerMs: 12_500 })
  for (let i = 0; i < 200; i++) await download()
  await run(200)
  t.ok(owner.frameBytes > 8 * KB, `${owner.frameBytes} bytes`)
})

t.test('a carrier lives through a long download on a very slow line', async (t) => {
  const line = { delayMs: 100, bytesPerMs: 12_500 }
  const { download, run, caller, owner } = pair(line)
  await download()
  await run(200)
  line.bytesPerMs = 8
  await run(120_000)
  t.same([caller.isOpen, owner.isOpen], [true, true])
})

t.test('an idle stream stays, and a cut line resets it at both ends within 25 seconds', async (t) => {
  const line: Line = { delayMs: 500, bytesPerMs: 1250 }
  const { open, run } = pair(line)
  const ends = await open()
  const areReset = () => ends.map(({ destroyed, readableEnded }) => destroyed && !readableEnded)
  await run(600_000)
  t.same(areReset(), [false, false])
  line.isCut = true
  await run(14_000)
  t.same(areReset(), [false, false])
  await run(11_500)
  t.same(areReset(), [true, true])
})

t.test('the caller closes a carrier that has had no stream for five minutes', async (t) => {
  const { open, run, caller } = pair({ delayMs: 500, bytesPerMs: 1250 })
  const [client] = await open()
  client.destroy()
  await run(295_000)
  t.equal(caller.isOpen, true)
  await run(10_000)
  t.equal(caller.isOpen, false)
})

t.test('a stream that is complete delivers what it holds after its carrier has ended', async (t) => {
  const { open, run, caller } = pair(lan())
  const [[whole, wholeServer], [cut, cutServer]] = [await open(), await open()]
  whole.end()
  wholeServer.end('all of it')
  cutServer.write('a part')
  await run(50)
  caller.destroy()
  await caller.closed
  t.equal(String(Buffer.concat(await whole.toArray())), 'all of it')
  t.same([cut.destroyed, cut.readableEnded], [true, false])
})

t.test('an end that asks and never reads loses the carrier', async (t) => {
  const socket = new Duplex({ read() {}, write() {} })
  const carrier = new Carrier(socket, { clock: new FakeTimers(), ...counters() })
  socket.push(Buffer.alloc(3000 * KB, frameHeader(FRAME.ping, 0, 0)))
  await nextTurn()
  t.equal(carrier.isOpen, false)
})
