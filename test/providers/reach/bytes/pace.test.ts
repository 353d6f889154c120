import { setImmediate as nextTurn } from 'node:timers/promises'
import { GCProfiler } from 'node:v8'
import t from 'tap'
import { Pace } from '../../../../providers/reach/bytes/pace.ts'

const KB = 1024

t.test('after a megabyte the sources wait, and a few go on in each turn in their order', async (t) => {
  const pace = new Pace()
  t.same([pace.spend(1024 * KB), pace.spend(1)], [true, false])
  const resumed: number[] = []
  const all = Array.from({ length: 20 }, (_, i) => i)
  for (const i of all) pace.wait(() => resumed.push(i))
  await nextTurn()
  t.same([resumed.length, pace.spend(1)], [8, true])
  await nextTurn()
  await nextTurn()
  t.same(resumed, all)
})

t.test('the buffers of long and of short reads are freed without going through the whole heap', async (t) => {
  for (const readBytes of [64 * KB, 64]) {
    const pace = new Pace()
    const profiler = new GCProfiler()
    profiler.start()
    for (let i = 0; i < 16_000; i++) {
      pace.spend(Buffer.allocUnsafeSlow(64 * KB).subarray(0, readBytes).length)
      if (readBytes < KB) pace.spend(readBytes)
    }
    const whole = profiler.stop().statistics.filter(({ gcType }) => gcType === 'MarkSweepCompact')
    t.ok(whole.length <= 2, `${whole.length} times for a gigabyte, with reads of ${readBytes} bytes`)
  }
})
