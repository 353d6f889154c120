import type { Test } from 'tap'
import { AddressLock } from '../../../consensus/leases/address-lock.ts'
import { LeaseKeeper } from '../../../consensus/leases/leases.ts'
import { AGENT_SESSION_NAME, isAgentSession } from '../../../consensus/leases/session-names.ts'
import { ADDRESS_PREFIX } from '../../../consensus/state/keys.ts'
import { FloatingAddress } from '../../../providers/floating-address/floating-address.ts'
import { AddressError, failure } from '../../../providers/floating-address/ip.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { silent, TestCluster } from '../../consensus/cluster.ts'
import { reportAtEnd, safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'

const ADDRESS = '192.0.2.250'
const LEASE = 'lb_leader'
const NO_WATCHDOG = { reset: async () => false, stop() {}, onEnd() {} }
const { now } = systemClock

/** A kernel that keeps the address for as long as it possibly may, in a network in which ARP reaches no other node. */
class LateKernel {
  endsAt = 0
  fails: 'put' | 'remove' | null = null
  removals = 0
  /** No lifetime lasts longer. */
  lastsMsMax = Number.POSITIVE_INFINITY
  /** So many calls of `put` find the host without an address of its own. */
  gaps = 0
  readonly #onPut: () => void

  constructor(onPut: () => void) {
    this.#onPut = onPut
  }

  get has(): boolean {
    return now() < this.endsAt
  }

  get goneInMs(): number {
    return Math.max(0, this.endsAt - now())
  }

  async put(leftMs: () => number): Promise<'added' | 'kept'> {
    if (this.fails === 'put') throw failure('no right')
    if (this.gaps-- > 0) throw new AddressError('ADDRESS_NO_NETWORK', 'no network')
    const had = this.has
    this.endsAt = now() + Math.min(leftMs(), this.lastsMsMax)
    this.#onPut()
    return had ? 'kept' : 'added'
  }

  async remove(): Promise<void> {
    if (this.fails === 'remove') throw failure('no right')
    this.removals++
    this.endsAt = 0
  }

  whoAnswers(): Promise<null> {
    return new Promise((resolve) => setTimeout(resolve, 20, null))
  }

  async inspect(): Promise<void> {}

  async announce(): Promise<void> {}
}

/** Two followers that want the address; `a` has it. */
async function pair(t: Test, ttlMs: number) {
  const cluster = new TestCluster()
  const ids = await cluster.found(3)
  const leader = await cluster.leader()
  const doubles: string[] = []
  reportAtEnd(t, 'an address is on one host', () => doubles)
  const kernels: LateKernel[] = []
  const start = async (node = '') => {
    const slept = { ms: 0 }
    const parts = {
      client: cluster.client(node),
      clock: { now, wall: () => Date.now() + slept.ms },
      log: silent,
    }
    const host = new LateKernel(() => kernels.filter(({ has }) => has).length > 1 && doubles.push(node))
    kernels.push(host)
    const keeper = new LeaseKeeper({ node, names: [LEASE], ttlMs: 60_000 }, parts)
    const lock = new AddressLock(
      {
        node,
        address: ADDRESS,
        lease: LEASE,
        ttlMs,
        renewMs: 100,
        hurriesElection: true,
        releaseTicket: `ticket of ${node}`,
      },
      parts,
    )
    const floating = new FloatingAddress(
      { node, address: ADDRESS, lease: LEASE },
      {
        lock,
        host,
        watchdog: NO_WATCHDOG,
        succeeds: () => false,
        leases: keeper,
        hasSuccessor: () => false,
        now,
        log: silent,
      },
    )
    await Promise.all([floating.start(), keeper.start()])
    return {
      node,
      host,
      lock,
      keeper,
      floating,
      slept,
      stop: () => Promise.all([keeper.stop(), floating.stop()]),
    }
  }
  const [first, second] = ids.filter((id) => id !== leader)
  const a = await start(first)
  await until(() => a.host.has)
  const b = await start(second)
  t.teardown(async () => {
    cluster.network.heal()
    await Promise.all([a.stop(), b.stop()])
    await cluster.close()
  })
  return { cluster, leader, a, b, doubles }
}

t.test('a move and a stop hand the address over without waiting for the lock to expire', async (t) => {
  const { a, b, doubles } = await pair(t, 600_000)
  await a.keeper.move(LEASE, b.node)
  await until(() => b.floating.status().state === 'here')
  await b.stop()
  t.notOk(b.host.has)
  await until(() => a.host.has)
  t.strictSame(doubles, [])
})

t.test('only the ticket of a crashed holder frees its lock and its lease', async (t) => {
  const { cluster, leader, a, b } = await pair(t, 600_000)
  await until(() => b.lock.isReleasedBy(`ticket of ${a.node}`))
  const { view } = await cluster.client(b.node).read('default')
  const stored = Buffer.from(view.kvGet(ADDRESS_PREFIX + ADDRESS)?.value ?? []).toString()
  for (const wrong of [`ticket of ${b.node}`, '', stored, ...stored.split(' ')]) {
    t.notOk(b.lock.isReleasedBy(wrong))
    await b.lock.releaseFor(wrong)
  }
  await cluster.client(b.node).read('default')
  t.strictSame(await b.lock.look(), { leaseHolder: a.node, lock: 'other' }, safety('a lock needs its ticket'))
  cluster.network.partition([a.node], [leader, b.node])
  a.host.fails = 'put'
  await a.host.remove()
  await b.lock.releaseFor(`ticket of ${a.node}`)
  await until(() => b.host.has, { within: 20_000 })
  t.equal((await b.keeper.history()).at(-1)?.reason, `the agent of ${a.node} crashed`)
})

t.test('a late ticket leaves the lease to the next run of the agent', async (t) => {
  const cluster = new TestCluster()
  const [node = ''] = await cluster.found(1)
  await cluster.leader()
  const parts = { client: cluster.client(node), clock: systemClock, log: silent }
  const times = { ttlMs: 60_000, renewMs: 100, hurriesElection: false }
  const lock = new AddressLock(
    { node, address: ADDRESS, lease: LEASE, releaseTicket: 'old', ...times },
    parts,
  )
  const next = new LeaseKeeper({ node, names: [LEASE], ttlMs: 60_000 }, parts)
  t.teardown(() => next.stop().then(() => cluster.close()))
  const { signal } = new AbortController()
  await lock.keep(signal)
  await lock.acquire(signal)
  await next.start()
  await until(() => next.holds(LEASE))
  await lock.releaseFor('old')
  t.strictSame(
    await lock.look(),
    { leaseHolder: node, lock: 'released' },
    safety('a lease stays with a living holder'),
  )
})

t.test('an address that ran out is a lapse, and a handover is none', async (t) => {
  const { a, b } = await pair(t, 600_000)
  await a.keeper.move(LEASE, b.node)
  await until(() => b.floating.status().state === 'here')
  t.strictSame(a.floating.lapses.recent(), [])
  b.host.endsAt = now()
  await until(() => b.host.has)
  t.match(b.floating.lapses.recent(), [{ wasLate: true }])
})

t.test('the address stays while its lease is between two holders', async (t) => {
  const { a } = await pair(t, 600_000)
  await a.keeper.move(LEASE, a.node)
  t.equal(a.host.removals, 0)
})

t.test('an address that cannot be removed moves only when its lifetime is over', async (t) => {
  const { a, b, doubles } = await pair(t, 1500)
  a.host.fails = 'remove'
  await a.keeper.move(LEASE, b.node)
  await until(() => b.host.has)
  t.strictSame(doubles, [])
})

t.test('the lock ends with the last lifetime, however much longer its TTL is', async (t) => {
  const { a } = await pair(t, 600_000)
  a.host.lastsMsMax = 60_000
  await until(() => a.lock.heldForMs <= 60_000)
  // The two clocks of the lock round differently.
  t.ok(a.lock.heldForMs >= a.host.goneInMs - 5, safety('an address ends before its lock'))
})

t.test('the end of the session of a holder that is cut off moves the lease, not the address', async (t) => {
  const { cluster, leader, a, b, doubles } = await pair(t, 2000)
  const client = cluster.client(leader)
  const sessions = (await client.read('default')).view.sessions().filter(({ node }) => node === a.node)
  cluster.network.partition([a.node], [leader, b.node])
  const { id } = sessions.find(({ name }) => name === AGENT_SESSION_NAME)
  await client.propose({ type: 'session.destroy', id })
  await until(() => b.host.has)
  t.strictSame(
    sessions.filter(isAgentSession).map(({ name }) => name),
    [AGENT_SESSION_NAME, ADDRESS_PREFIX + ADDRESS],
    'the API lets no client end either',
  )
  t.strictSame(doubles, [])
})

t.test('a machine that wakes up without a majority removes the address', async (t) => {
  const { cluster, leader, a, b } = await pair(t, 3000)
  cluster.network.partition([a.node], [leader, b.node])
  a.host.endsAt = Number.POSITIVE_INFINITY
  a.slept.ms = 3_600_000
  await until(() => a.host.removals > 0)
  t.equal(a.floating.status().state, 'standby')
})

t.test('a host on which ip fails gives the address up and says why', async (t) => {
  const { a } = await pair(t, 600_000)
  a.host.fails = 'put'
  await until(() => !a.host.has)
  t.strictSame(a.floating.status(), { state: 'unable', note: 'no right' })
})

t.test('a host keeps the address if its network is gone for a moment, but not for longer', async (t) => {
  const { a } = await pair(t, 600_000)
  a.host.gaps = 1
  await until(() => a.host.gaps < 0)
  t.equal(a.host.removals, 0)
  a.host.gaps = Number.POSITIVE_INFINITY
  await until(() => !a.host.has)
  t.strictSame(a.floating.status(), { state: 'unable', note: 'no network' })
})
