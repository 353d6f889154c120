import type { Test } from 'tap'
import { LeaseSession } from '../../../consensus/leases/lease-session.ts'
import { decodeRecord } from '../../../consensus/state/codec.ts'
import type { RpcRequest } from '../../../consensus/transport/rpc.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'
import { type MemberOptions, silent, TestCluster } from '../cluster.ts'
import { SESSION } from '../state/machine.ts'
import { overheard } from '../transport/overheard.ts'

const HOUR_MS = 3_600_000

/** Three nodes, and a session `s` that lasts for an hour. */
async function withSession(t: Test, options: Omit<MemberOptions, 'expect'> = {}) {
  const cluster = new TestCluster()
  t.teardown(() => cluster.close())
  const ids = await cluster.found(3, { tickMs: 50, ...options })
  const create = (id: string, expiresAfterMs: number) =>
    cluster.client('a').propose({ type: 'session.create', session: { ...SESSION, id, expiresAfterMs } })
  await create('s', HOUR_MS)
  const leader = await cluster.leader()
  const [holder = '', other = ''] = ids.filter((id) => id !== leader)
  const client = cluster.client(holder)
  const lives = async (id: string) => (await client.read('consistent')).view.session(id) !== undefined
  const renew = async (): Promise<(leftMs: number) => void> => {
    const { promise, resolve } = Promise.withResolvers<(leftMs: number) => void>()
    await client.renewSession('s', { onGranted: resolve })
    return promise
  }
  /** Whether `s` outlives a session that begins now and expires. */
  const survives = async (): Promise<boolean> => {
    await create('brief', 100)
    await until(async () => !(await lives('brief')))
    return lives('s')
  }
  return { cluster, leader, holder, other, client, renew, survives }
}

t.test('only the latest renewal can be given back', async (t) => {
  const { renew, survives } = await withSession(t)
  const [earlier, latest] = [await renew(), await renew()]
  earlier(0)
  t.ok(await survives(), safety('a late request takes nothing from a later renewal'))
  for (const nonsense of [-1, Number.NaN]) latest(nonsense)
  t.ok(await survives())
  latest(0)
  t.notOk(await survives())
})

t.test('a renewal for less than the TTL takes no time away, and voids the receipt before it', async (t) => {
  const { client, renew, survives } = await withSession(t)
  const earlier = await renew()
  await client.renewSession('s', { forMs: 1 })
  earlier(0)
  t.ok(await survives(), safety('a late request takes nothing from a later renewal'))
  const latest = await renew()
  latest(3000)
  await survives()
  t.match(await client.renewSession('s', { forMs: 3000 }), { id: 's' })
  await until(async () => !(await survives()), { why: 'the session ends long before its TTL' })
})

t.test('a leader that leads again takes nothing from a renewal that another one has confirmed', async (t) => {
  const { leader, other, client, renew, survives } = await withSession(t)
  const earlier = await renew()
  await until(() => client.transferLeadership(other))
  await renew()
  await until(() => client.transferLeadership(leader))
  earlier(0)
  t.ok(await survives(), safety('a late request takes nothing from a later renewal'))
})

t.test('a holder stops counting on what it gives back, until its next renewal', async (t) => {
  const { client, holder: node } = await withSession(t)
  const { signal } = new AbortController()
  const session = new LeaseSession(
    { node, name: 'early', ttlMs: HOUR_MS, renewMs: 0, behavior: 'release', lockDelayMs: 0, endsEarly: true },
    { client, clock: systemClock, log: silent },
  )
  await session.keep(signal)
  await session.keep(signal)
  session.endIn(60_000)
  t.ok(session.validForMs <= 60_000, safety('a holder counts on no more time than the leader'))
  await session.keep(signal)
  t.ok(session.validForMs > 60_000)
  await session.renewFor(HOUR_MS / 2, 10_000)
  t.ok(session.validForMs <= HOUR_MS / 2, safety('a holder counts on no more time than it has asked for'))
})

t.test('a renewal goes around a connection that stalls, but not for ever', async (t) => {
  const time = { skippedMs: 0 }
  const { cluster, leader, holder, client } = await withSession(t, {
    clock: { ...systemClock, now: () => systemClock.now() + time.skippedMs },
  })
  const stalls = { all: false }
  cluster.network.drops = ({ kind, from, to, payload }) =>
    [from, to].includes(holder) &&
    [from, to].includes(leader) &&
    (stalls.all || (kind === 'request' && (decodeRecord(payload) as RpcRequest).op === 'renew'))
  await t.rejects(client.renewSession('s', { timeoutMs: 400 }), { code: 'CST_NO_LEADER' })
  t.match(await client.renewSession('s', { relayed: true }), { id: 's' })
  stalls.all = true
  await until(() => client.status().leader === null)
  t.match(await client.renewSession('s', { relayed: true }), { id: 's' }, 'also without knowing the leader')
  time.skippedMs = 4000
  await t.rejects(client.renewSession('s', { relayed: true, timeoutMs: 600 }), { code: 'CST_NO_LEADER' })
})

t.test('a renewal that hurries has its node elected before the timeout of any node is over', async (t) => {
  const dice = { roll: Math.random }
  const { cluster, client } = await withSession(t, { random: () => dice.roll() })
  // A new term makes every node draw the longest timeout.
  dice.roll = () => 0.999
  const [old, holder] = (await cluster.leader()) === 'a' ? ['b', 'c'] : ['a', 'b']
  await until(() => client.transferLeadership(old))
  await until(async () => (await cluster.leader()) === old)
  await cluster.client(holder).read('consistent')
  let preVotes = 0
  cluster.network.drops = ({ kind, from, to, payload }) => {
    if (kind === 'message' && from !== old && from !== holder && overheard(payload)?.type === 'preVote')
      preVotes++
    return from === old || to === old
  }
  t.match(await cluster.client(holder).renewSession('s', { hurriesElection: true }), { id: 's' })
  t.strictSame([cluster.client(holder).status().role, preVotes], ['leader', 0])
})
