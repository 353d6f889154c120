import t from 'tap'
import { ConflictProbe } from '../../../providers/floating-address/conflict-probe.ts'

const MAC = '02:00:00:00:00:01'

function probing() {
  const world = { now: 0, mac: null as string | null, done: () => {} }
  const host = { whoAnswers: async () => world.mac }
  const probe = new ConflictProbe({ host, now: () => world.now, done: () => world.done(), failed: t.error })
  const hear = (mac: string | null, hasLock: boolean): Promise<void> =>
    new Promise((done) => {
      Object.assign(world, { now: world.now + 800, mac, done })
      probe.run(hasLock)
    })
  return { world, probe, hear }
}

t.test('the holder before is no conflict, and silence or a handover count for a second', async (t) => {
  const { world, probe, hear } = probing()
  await hear(MAC, false)
  t.strictSame([probe.isClear, probe.stranger], [false, null])
  await hear(null, false)
  t.ok(probe.isClear)
  world.now += 1000
  t.notOk(probe.isClear)
  const late = hear(MAC, false)
  probe.handedOver()
  await late
  t.ok(probe.isClear, 'an answer from before the handover does not count')
})

t.test('a stranger that misses some requests keeps its address', async (t) => {
  const { probe, hear } = probing()
  for (const mac of [MAC, null, null, MAC, null, null, null]) {
    await hear(mac, true)
    t.strictSame([probe.isClear, probe.stranger], [false, MAC])
  }
  await hear(null, true)
  t.ok(probe.isClear)
})

t.test(
  'a holder that answers after its lock is no stranger, and its kernel gets its whole time',
  async (t) => {
    const { world, probe, hear } = probing()
    probe.expired()
    await hear(MAC, true)
    world.now -= 700
    await hear(null, true)
    t.strictSame([probe.isClear, probe.stranger], [false, null])
    await hear(null, true)
    t.ok(probe.isClear)
  },
)
