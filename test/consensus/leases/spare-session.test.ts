import { LeaseSession } from '../../../consensus/leases/lease-session.ts'
import { decodeRecord } from '../../../consensus/state/codec.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'
import { silent, TestCluster } from '../cluster.ts'
import { overheard } from '../transport/overheard.ts'

const TTL_MS = 60_000

t.test(
  'a spare session is renewed without a quorum, and is valid only after one has confirmed it',
  async (t) => {
    const cluster = new TestCluster()
    t.teardown(() => cluster.close())
    const { signal } = new AbortController()
    let now = 0
    let position = 0
    cluster.network.drops = ({ kind, payload }) => {
      const message = kind === 'message' ? overheard(payload) : undefined
      if (message?.type === 'heartbeat') position = message.context
      return false
    }
    for (const node of await cluster.found(3)) {
      const client = cluster.client(node)
      const session = new LeaseSession(
        { node, name: 'spare', ttlMs: TTL_MS, behavior: 'release', lockDelayMs: 0 },
        { client, clock: { ...systemClock, now: () => now }, log: silent },
      )
      await session.keep(signal, true)
      await client.read('consistent')
      const before = position
      now += TTL_MS
      t.ok(await session.keep(signal, true))
      t.same([position, session.validForMs, session.renewInMs], [before, 0, TTL_MS / 3])
      t.ok(await session.confirm(signal))
      t.ok(position > before && session.validForMs > 0)
      await client.propose({ type: 'session.destroy', id: session.id ?? '' })
      now += TTL_MS
      t.notOk(await session.keep(signal, true), 'it still learns that the session has ended')
    }
  },
)

t.test('heartbeats keep the spare session of a member alive, until the member is gone', async (t) => {
  const cluster = new TestCluster()
  t.teardown(() => cluster.close())
  const { signal } = new AbortController()
  const nodes = await cluster.found(3, { tickMs: 50 })
  const leader = await cluster.leader()
  const node = nodes.find((each) => each !== leader) ?? ''
  const ttlMs = 1500
  const session = new LeaseSession(
    { node, name: 'spare', ttlMs, renewMs: 0, behavior: 'release', lockDelayMs: 0 },
    { client: cluster.client(node), clock: systemClock, log: silent },
  )
  await session.keep(signal, true)
  const id = session.id ?? ''
  const lives = (): boolean => cluster.member(leader).node.state.session(id) !== undefined
  let [requests, heartbeats] = [0, 0]
  cluster.network.drops = ({ kind, to, payload }) => {
    if (kind === 'request' && (decodeRecord(payload) as { op?: string }).op === 'renew') requests++
    if (kind === 'message' && to === node && overheard(payload)?.type === 'heartbeat') heartbeats++
    return false
  }
  // 20 heartbeats take longer than the TTL.
  await until(async () => (await session.keep(signal, true)) && heartbeats >= 20)
  t.ok(lives())
  t.equal(requests, 1)
  t.ok(await session.confirm(signal))
  t.equal(requests, 2, 'before it takes a lease it still asks')
  await session.keep(signal, true)
  cluster.kill(node)
  await until(() => !lives(), { why: 'the session ends' })
})
