// @long: run by `npm run test:long`

import { setTimeout as sleep } from 'node:timers/promises'
import v8 from 'node:v8'
import { AbstractMessageStream } from '@libp2p/utils'
import t from 'tap'
import { until } from '../../../until.ts'
import { bytes, makeNode, text } from '../cluster.ts'

const RECONNECTS = Number(process.env.CONSTELLATION_TEST_RECONNECTS ?? 25)
const ROUNDS_MAX = 6
const HEAP_BYTES_EACH_MAX = 2_048

/** What is alive after a full collection: connections, what is encrypted in them, and streams. Counting takes a second of CPU time. */
const living = () => ({
  streams: v8.queryObjects(AbstractMessageStream, { format: 'count' }),
  heapBytes: process.memoryUsage().heapUsed,
})

t.test(
  `${RECONNECTS} reconnects leave nothing behind`,
  { timeout: 60_000 + ROUNDS_MAX * RECONNECTS * 1_000 },
  async (t) => {
    const base = t.testdir()
    const a = await makeNode(t, base)
    const b = await makeNode(t, base)
    let heard = 0
    for (const { mesh } of [a, b]) {
      mesh.onRequest('echo', async (_from, payload) => payload)
      mesh.subscribe('news', () => {
        heard += 1
      })
      await mesh.start()
    }
    const reconnect = async () => {
      a.mesh.setAddress(b.mesh.id, b.mesh.advertise)
      // No assertion: each would stay in memory.
      const answer = text(await a.mesh.request(b.mesh.id, 'echo', bytes('x'), { timeoutMs: 5_000 }))
      if (answer !== 'x') throw new Error(`the answer was ${answer}`)
      const before = heard
      await until(async () => {
        await b.mesh.publish('news', bytes('x'))
        return heard > before
      })
      // Close from both ends: otherwise one waits for the other.
      a.mesh.forget(b.mesh.id)
      b.mesh.forget(a.mesh.id)
      await until(() => a.mesh.connected().length === 0 && b.mesh.connected().length === 0)
      a.events.length = 0
      b.events.length = 0
      a.lines.length = 0
      b.lines.length = 0
    }
    for (let i = 0; i < 10; i += 1) await reconnect()
    // The last closed connections take a moment to disappear.
    const rest = () => sleep(1_000)
    await rest()
    let last = living()
    const round = async () => {
      const before = last
      for (let i = 0; i < RECONNECTS; i += 1) await reconnect()
      const settled = async () => {
        await rest()
        last = living()
        return last.streams <= before.streams
      }
      await until(settled, { within: 30_000, why: () => ({ before, last }) })
      const grown = (last.heapBytes - before.heapBytes) / RECONNECTS
      t.comment(
        `${Math.round(grown)} bytes of heap for each of ${RECONNECTS} reconnects, ${JSON.stringify(last)}`,
      )
      return grown
    }
    let grown = await round()
    // Compiled code and caches make single rounds heavy; a leak makes every round heavy.
    for (let i = 1; i < ROUNDS_MAX && grown >= HEAP_BYTES_EACH_MAX; i += 1) grown = await round()
    t.ok(grown < HEAP_BYTES_EACH_MAX, `${grown} bytes each`)
  },
)
