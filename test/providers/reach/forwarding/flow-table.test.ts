import t from 'tap'
import { FlowTable } from '../../../../providers/reach/forwarding/flow-table.ts'
import { TrafficUsage } from '../../../../providers/reach/usage.ts'
import { FakeTimers } from '../../../fake-timers.ts'

const DATAGRAM = Buffer.alloc(512)

function setUp(flowsMax?: number) {
  const [clock, usage] = [new FakeTimers(), new TrafficUsage()]
  const table = new FlowTable({ clock, usage, flowsMax })
  /** Opens a flow to an echo, or to a way that is stalled, and sends some datagrams. */
  const open = (datagrams: number, isStalled = false) => {
    const client = { answers: 0, isOpen: true, send: () => flow.receive(DATAGRAM) }
    const flow = table.admit({
      send(_datagram, done) {
        client.answers++
        done()
      },
      abort: () => Object.assign(client, { isOpen: false }),
    })
    if (flow === null) return null
    let answer: (datagram: Buffer) => void
    flow.join({
      listen(onDatagram) {
        answer = onDatagram
      },
      send(datagram, done) {
        if (isStalled) return
        done()
        answer(datagram)
      },
      abort() {},
    })
    for (let i = 0; i < datagrams; i++) client.send()
    return client
  }
  return { clock, usage, table, open }
}

t.test('silent flows end, and leave no timer', async (t) => {
  const { clock, open } = setUp()
  const clients = [open(1), open(2)]
  const openAfter = (seconds: number) => {
    clock.advance(seconds * 1000)
    return clients.filter(({ isOpen }) => isOpen).length
  }
  t.same([29, 1, 149, 1].map(openAfter), [2, 1, 1, 0])
  t.same(clock.pending(), [])
})

t.test('1,000 questions a second, each tenth from a port that is used twice, exhaust nothing', async (t) => {
  const { clock, usage, open } = setUp()
  const vpn = open(2)
  for (let ms = 0; ms < 60_000; ms++) {
    open(ms % 10 === 0 ? 2 : 1)
    if (ms % 25_000 === 0) vpn.send()
    clock.advance(1)
  }
  t.match(usage, { flows: 2048, datagrams: { refused: 0, dropped: 0 } })
  t.ok(vpn.isOpen)
})

t.test('a flood is refused, also of conversations, and an established flow goes on', async (t) => {
  const { clock, usage, table, open } = setUp(10)
  const vpn = open(2)
  for (let seconds = 0; seconds < 25; seconds++) {
    for (let i = 0; i < 100; i++) open(2)
    clock.advance(1000)
  }
  t.match(usage, { flows: 10, datagrams: { refused: 2500 - 4 - 25 * 5 } })
  vpn.send()
  t.equal(vpn.answers, 3)
  table.stop()
  t.same([usage.flows, open(1), clock.pending()], [0, null, []])
})

t.test('a stalled way drops datagrams, and leaves room for established flows', async (t) => {
  const { usage, table, open } = setUp()
  const vpn = open(2)
  open(200, true)
  t.match(usage, { datagramBytes: 128 * 1024, datagrams: { dropped: 72 } })
  for (let i = 0; i < 100; i++) open(200, true)
  t.equal(usage.datagramBytes, 4 * 1024 * 1024)
  vpn.send()
  t.equal(vpn.answers, 3)
  table.stop()
  t.equal(usage.datagramBytes, 0)
})
