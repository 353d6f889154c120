import { mock } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import type { Message } from '../../../consensus/raft/types.ts'
import { get, set, TestCluster } from '../cluster.ts'
import { overheard } from '../transport/overheard.ts'

// Time stands still once there is a leader, so the counts do not depend on the speed of the machine.
let stoppedAt: number | null = null
let skippedMs = 0
const cluster = new TestCluster()
const clock = { now: (): number => stoppedAt ?? performance.now() + skippedMs, wall: Date.now }
const ids = await cluster.found(3, { clock, tickMs: 50 })
const leader = await cluster.leader()
const follower = ids.find((id) => id !== leader) ?? ''
const client = cluster.client(leader)
await client.propose(set('k', 'first'))
t.teardown(() => cluster.close())

/** What the leader sends to one follower, and how often it writes to its disk, while `work` runs and no timeout ends. */
async function count(work: () => Promise<unknown>): Promise<{ sent: Message[]; syncs: number }> {
  // A follower that has just passed on a read receives each append at once.
  await get(cluster.client(follower), 'k')
  const sent: Message[] = []
  cluster.network.drops = ({ kind, to, payload }) => {
    if (kind === 'message' && to === follower) sent.push(overheard(payload))
    return false
  }
  // Later than any count before, so that the leader expects none of their writers back.
  skippedMs += 10
  stoppedAt = performance.now() + skippedMs
  const write = mock.method(cluster.member(leader).store, 'write')
  const later = setTimeout
  mock.method(globalThis, 'setTimeout', (then: () => void) => later(then, 20_000).unref())
  try {
    await work()
    return { sent, syncs: write.mock.callCount() }
  } finally {
    mock.restoreAll()
    stoppedAt = null
  }
}

t.test('64 reads on the leader share two rounds of heartbeats', async (t) => {
  const { sent, syncs } = await count(() => Promise.all(Array.from({ length: 64 }, () => get(client, 'k'))))
  const rounds = new Set(sent.filter(({ type }) => type === 'heartbeat').map(({ context }) => context))
  t.same([rounds.size, syncs], [2, 0])
})

t.test('writes that arrive during a sync share the next sync and one append', async (t) => {
  const { store } = cluster.member(leader)
  const { sent, syncs } = await count(async () => {
    store.hold('write')
    const writes: Promise<unknown>[] = [client.propose(set('k', 'alone'))]
    while (store.waiting === 0) await turn()
    for (let i = 0; i < 20; i++) {
      writes.push(client.propose(set('k', `${i}`)))
      await turn()
    }
    store.release()
    await Promise.all(writes)
  })
  const sizes = sent.map(({ entries }) => entries.length).filter((size) => size > 0)
  t.same([sizes, syncs], [[1, 20], 2])
})

for (const through of ['leader', 'follower']) {
  t.test(`64 clients in two groups become one, through the ${through}`, async (t) => {
    const { store } = cluster.member(leader)
    const asked = cluster.client(through === 'leader' ? leader : follower)
    const write = async (times: number, turnsAway: number): Promise<void> => {
      for (let i = 0; i < times; i++) {
        await asked.propose(set('k', `${i}`))
        for (let away = 0; away < turnsAway; away++) await turn()
      }
    }
    const { sent, syncs } = await count(async () => {
      store.hold('write')
      const first = Array.from({ length: 24 }, (_, i) => write(4, i))
      while (store.waiting === 0) await turn()
      const second = Array.from({ length: 40 }, (_, i) => write(3, i))
      await turn()
      store.release()
      await Promise.all([...first, ...second])
    })
    const sizes = sent.map(({ entries }) => entries.length).filter((size) => size > 0)
    t.same([sizes, syncs], [[24, 64, 64, 64], 4])
  })
}

t.test('writes one after the other cost a sync and one append each', async (t) => {
  const { sent, syncs } = await count(async () => {
    for (let i = 0; i < 50; i++) await client.propose(set('k', `${i}`))
  })
  const number = (wanted: string): number => sent.filter(({ type }) => type === wanted).length
  t.equal(syncs, 50)
  // The first news leaves at once, and a heartbeat takes held news along.
  t.ok(number('append') <= 52 + number('heartbeat'), `${number('append')} appends`)
})

t.test('a follower is told the commit index before the answer to a write that it passed on', async (t) => {
  const indexes: number[] = []
  const { sent } = await count(async () => {
    for (let i = 0; i < 5; i++) indexes.push((await cluster.client(follower).propose(set('k', `${i}`))).index)
  })
  const told = sent.filter(({ entries }) => entries.length === 0).map(({ commit }) => commit)
  t.same(
    indexes.filter((index) => !told.includes(index)),
    [],
  )
})

t.test(
  'a follower that the majority does not need shares its appends, and steps in when the other hangs',
  async (t) => {
    const other = cluster.member(ids.find((id) => id !== leader && id !== follower) ?? '').store
    const writeSeries = async (): Promise<void> => {
      for (let i = 0; i < 50; i++) await client.propose(set('k', `${i}`))
    }
    let appends = 0
    const { sent } = await count(async () => {
      const overhear = cluster.network.drops
      cluster.network.drops = (packet) => {
        const isToOther = packet.kind === 'message' && packet.to !== leader && packet.to !== follower
        if (isToOther && overheard(packet.payload).entries.length > 0) appends++
        return overhear(packet)
      }
      other.hold('write')
      await writeSeries()
      other.release()
    })
    const heartbeats = sent.filter(({ type }) => type === 'heartbeat').length
    t.ok(appends <= 2 + 2 * heartbeats, `${appends} appends`)
    cluster.member(follower).store.hold('write')
    await t.resolves(writeSeries())
    cluster.member(follower).store.release()
  },
)
