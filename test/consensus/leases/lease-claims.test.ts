import { setTimeout as delay } from 'node:timers/promises'
import type { Test } from 'tap'
import type { ConsensusClient } from '../../../consensus/client.ts'
import { LeaseClaims } from '../../../consensus/leases/lease-claims.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { reportAtEnd } from '../../safety.ts'
import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'
import { silent, TestCluster } from '../cluster.ts'

const NAME = 'shop floor/1'
const TTL_MS = 1000
const LOCK_DELAY_MS = 2500
const ALONE = {
  node: 'a',
  nodeId: 'a',
  prefix: 'x/',
  lockDelayMs: LOCK_DELAY_MS,
  rank: () => 0,
  mayHold: () => true,
}

/** `settleMs`: how long claimants wait for each other. `step`: by how many ranks each is preferred over the next. */
interface Pace {
  readonly ttlMs: number
  readonly settleMs: number
  readonly step: number
}

const BRISK: Pace = { ttlMs: TTL_MS, settleMs: 200, step: 1 }
/** So large that a machine that stalls for half a second does not change the order. */
const CALM: Pace = { ttlMs: 10 * TTL_MS, settleMs: 1000, step: 3 }

/** A cluster whose nodes claim one lease, which is watched all the time. */
class Claimants {
  readonly cluster = new TestCluster()
  readonly claims = new Map<string, LeaseClaims>()
  readonly barred = new Set<string>()
  readonly violations: string[] = []
  #sampling = true

  constructor(t: Test) {
    t.teardown(() => this.close())
    reportAtEnd(t, 'a lease has one holder', () => this.violations)
    const sample = () => {
      const holders = [...this.claims].filter(([, claims]) => claims.holds(NAME)).map(([id]) => id)
      if (holders.length > 1) this.violations.push(holders.join(' and '))
      if (this.#sampling) setImmediate(sample)
    }
    sample()
  }

  /** Nodes are preferred in alphabetical order. */
  async start(size: number, pace: Pace = BRISK): Promise<string[]> {
    const ids = await this.cluster.found(size)
    for (const id of ids) await this.run(id, pace)
    return ids
  }

  async run(id: string, { ttlMs, settleMs, step }: Pace = BRISK): Promise<LeaseClaims> {
    const claims = new LeaseClaims(
      {
        node: `node-${id}`,
        nodeId: id,
        prefix: 'run-once/',
        ttlMs,
        lockDelayMs: LOCK_DELAY_MS,
        settleMs,
        rank: (claimants) => step * claimants.filter((other) => other < id).length,
        mayHold: () => !this.barred.has(id),
      },
      { client: this.cluster.client(id), clock: systemClock, log: silent },
    )
    this.claims.set(id, claims)
    await claims.start()
    claims.claim(new Set([NAME]))
    return claims
  }

  of(id: string): LeaseClaims {
    const claims = this.claims.get(id)
    if (claims === undefined) throw new Error(`no node ${id}`)
    return claims
  }

  holder(other = ''): Promise<string> {
    return until(() => [...this.claims.keys()].find((id) => id !== other && this.of(id).holds(NAME)), {
      why: 'a node holds the lease',
    })
  }

  async close(): Promise<void> {
    this.#sampling = false
    this.cluster.network.heal()
    await Promise.all([...this.claims.values()].map((claims) => claims.stop()))
    await this.cluster.close()
  }
}

t.test('the preferred one gets it, all know who could, and it stays where it is', async (t) => {
  const k = new Claimants(t)
  await k.start(3, CALM)
  t.equal(await k.holder(), 'a')
  await until(
    () =>
      [...k.claims.values()].every((claims) => {
        const lease = claims.get(NAME)
        return lease?.holder === 'node-a' && lease.claimants.join() === 'a,b,c'
      }),
    { why: 'everybody sees it' },
  )
  const token = k.of('a').get(NAME)?.fencingToken ?? 0
  t.ok(token > 0)
  k.barred.add('a')
  let again = false
  k.of('a').onChange(() => {
    again ||= k.of('a').holds(NAME)
  })
  k.of('a').release(NAME)
  t.notOk(k.of('a').holds(NAME), 'from now on')
  t.equal(await k.holder('a'), 'b', 'given back, it moves at once')
  t.notOk(again, 'it is not taken back before the log has heard of it')
  t.ok((k.of('b').get(NAME)?.fencingToken ?? 0) > token)
  k.barred.delete('a')
  k.of('c').claim(new Set())
  await until(() => k.of('b').get(NAME)?.claimants.join() === 'a,b', { why: 'its claim is gone' })
  t.ok(k.of('b').holds(NAME), 'the preferred one leaves it where it is')
  t.same(k.violations, [])
})

t.test('a holder that is cut off stops long before another may start', async (t) => {
  const k = new Claimants(t)
  const ids = await k.start(3)
  const first = await k.holder()
  k.cluster.network.partition(
    [first],
    ids.filter((id) => id !== first),
  )
  let told = 0
  k.of(first).onChange(() => {
    if (!k.of(first).holds(NAME) && told === 0) told = performance.now()
  })
  const stopped = await until(() => !k.of(first).holds(NAME) && performance.now(), {
    why: 'it may act no more',
  })
  const second = await k.holder(first)
  const taken = performance.now()
  const gapMs = taken - stopped
  t.not(second, first)
  // Without the lock delay, this would take at most an election and a TTL.
  t.ok(gapMs >= LOCK_DELAY_MS * 0.8, `${Math.round(gapMs)} ms to stop what it was doing`)
  t.ok(told > 0 && told < taken, 'and it is told in time')
  k.cluster.network.heal()
  await until(() => k.of(second).get(NAME)?.claimants.includes(first), { why: 'the old holder claims again' })
  t.ok(k.of(second).holds(NAME))
  t.same(k.violations, [])
})

t.test('a run after a crash goes on with the session of the run before', async (t) => {
  const k = new Claimants(t)
  await k.start(1)
  await k.holder()
  const token = k.of('a').get(NAME)?.fencingToken
  // Like a killed process: it gives nothing back.
  await k.of('a').stop()
  const next = await k.run('a')
  await until(() => next.known, { why: 'it knows' })
  t.ok(next.holds(NAME))
  t.equal(next.get(NAME)?.fencingToken, token)
  next.release(NAME)
  next.claim(new Set())
  await until(() => next.list().length === 0, { why: 'nobody holds or claims it' })
  await next.stop()
  const { view } = await k.cluster.client('a').read('consistent')
  t.same(view.sessions(), [], 'without a lease it ends its session')
})

t.test('the end of what it may do is told, also when timers are early', async (t) => {
  const cluster = new TestCluster()
  await cluster.found(1)
  // Node's timers count from the beginning of a turn of the event loop, so they may fire before their time on the
  // clock.
  const clock = { now: () => systemClock.now() * 0.9, wall: () => systemClock.wall() * 0.9 }
  const claims = new LeaseClaims(
    { ...ALONE, ttlMs: TTL_MS, settleMs: 0 },
    { client: cluster.client('a'), clock, log: silent },
  )
  let told = false
  t.teardown(async () => {
    await claims.stop()
    await cluster.close()
  })
  await claims.start()
  claims.claim(new Set(['y']))
  await until(() => claims.holds('y'), { why: 'it holds' })
  claims.onChange(() => {
    if (!claims.holds('y')) told = true
  })
  await cluster.stop('a')
  await until(() => told, { why: 'it is told' })
})

t.test('what nobody claims costs no session', async (t) => {
  const cluster = new TestCluster()
  await cluster.found(1)
  const claims = new LeaseClaims(
    { ...ALONE, settleMs: 2000 },
    { client: cluster.client('a'), clock: systemClock, log: silent },
  )
  t.teardown(async () => {
    await claims.stop()
    await cluster.close()
  })
  await claims.start()
  claims.claim(new Set())
  t.same((await cluster.client('a').read('consistent')).view.sessions(), [])
  claims.claim(new Set(['y']))
  await until(() => claims.get('y')?.claimants.length === 1, { why: 'claimed' })
  t.notOk(claims.get('y')?.heldBySelf, 'not before others had time to say that they want it')
  t.equal((await cluster.client('a').read('consistent')).view.sessions().length, 1)
})

/** A client with one replaced method. */
function withCall<K extends keyof ConsensusClient>(
  client: ConsensusClient,
  name: K,
  call: ConsensusClient[K],
): ConsensusClient {
  return new Proxy(client, {
    get(target, key) {
      const value: unknown = key === name ? call : Reflect.get(target, key)
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
}

t.test('many leases whose commits together take longer than the session lasts are all got', async (t) => {
  const cluster = new TestCluster()
  await cluster.found(1)
  const client = cluster.client('a')
  const slow = withCall(client, 'propose', async (command, callOptions) => {
    const result = await client.propose(command, callOptions)
    await delay(30)
    return result
  })
  const claims = new LeaseClaims(
    { ...ALONE, ttlMs: TTL_MS, settleMs: 0 },
    { client: slow, clock: systemClock, log: silent },
  )
  t.teardown(async () => {
    await claims.stop()
    await cluster.close()
  })
  await claims.start()
  const names = Array.from({ length: 40 }, (_, i) => `job-${i}`)
  claims.claim(new Set(names))
  await until(() => names.every((name) => claims.holds(name)), { within: 20_000, why: 'all are held' })
})

t.test('a lease that was granted is not asked for again before the own state may say so', async (t) => {
  const cluster = new TestCluster()
  await cluster.found(1)
  const client = cluster.client('a')
  const asked: number[] = []
  const late = withCall(client, 'propose', async (command, callOptions) => {
    const isLease = command.type === 'kv.acquire' && !command.key.includes('claim')
    if (isLease) asked.push(performance.now())
    // Like a state that is behind: the lease is granted, but does not show yet.
    if (isLease && asked.length === 1) return { ok: true } as Awaited<ReturnType<typeof client.propose>>
    return client.propose(command, callOptions)
  })
  const claims = new LeaseClaims(
    { ...ALONE, ttlMs: 10 * TTL_MS, settleMs: 0 },
    { client: late, clock: systemClock, log: silent },
  )
  t.teardown(async () => {
    await claims.stop()
    await cluster.close()
  })
  await claims.start()
  claims.claim(new Set(['y']))
  await until(() => claims.holds('y'), { why: 'it holds' })
  const [first = 0, second = 0] = asked
  t.equal(asked.length, 2)
  t.ok(second - first >= 990, `again after ${Math.round(second - first)} ms`)
})

t.test('nothing is told any more after it was stopped in the middle of a step', async (t) => {
  const cluster = new TestCluster()
  await cluster.found(1)
  const client = cluster.client('a')
  let stopped: Promise<void> | null = null
  const ttlMs = 300
  const stopping = withCall(client, 'propose', async (command, callOptions) => {
    if (command.type === 'session.create') {
      stopped = claims.stop()
      return client.propose(command)
    }
    return client.propose(command, callOptions)
  })
  const claims = new LeaseClaims(
    { ...ALONE, ttlMs, settleMs: 0 },
    { client: stopping, clock: systemClock, log: silent },
  )
  t.teardown(() => cluster.close())
  await claims.start()
  claims.claim(new Set(['y']))
  await until(() => stopped !== null, { why: 'it stops' })
  await stopped
  let told = 0
  claims.onChange(() => {
    told += 1
  })
  const end = performance.now() + ttlMs
  await until(() => performance.now() > end, { why: 'its session would be over' })
  t.equal(told, 0)
})

/** Returns a cluster of one node, and a function that begins a run of its agent which claims the lease `y`. */
async function lonely(t: Test) {
  const cluster = new TestCluster()
  await cluster.found(1)
  const client = cluster.client('a')
  const runs: LeaseClaims[] = []
  t.teardown(async () => {
    await Promise.all(runs.map((claims) => claims.stop()))
    await cluster.close()
  })
  const run = async (options: Partial<LeaseClaimsOptions>): Promise<LeaseClaims> => {
    const claims = new LeaseClaims(
      { ...ALONE, settleMs: 0, ...options },
      { client, clock: systemClock, log: silent },
    )
    runs.push(claims)
    await claims.start()
    claims.claim(new Set(['y']))
    await until(() => claims.get('y')?.holder, { why: 'somebody holds it' })
    return claims
  }
  const session = async () => {
    const { view } = await client.read('default')
    return view.session(view.kvGet('constellation/lease/x/y')?.session ?? '')
  }
  return { client, run, session }
}

t.test('a lease is taken at the end of its lock delay, and not at the next regular look', async (t) => {
  const { client, run, session } = await lonely(t)
  await (await run({ lockDelayMs: 150 })).stop()
  const next = await run({ node: 'b', nodeId: 'b' })
  const id = (await session())?.id ?? ''
  const from = performance.now()
  await client.propose({ type: 'session.destroy', id })
  await until(() => next.holds('y'), { why: 'it moves' })
  const tookMs = performance.now() - from
  t.ok(tookMs >= 149 && tookMs < 1000, `after ${Math.round(tookMs)} ms`)
})

t.test('a run with other times takes over the leases of a crashed run, but not its session', async (t) => {
  const { run, session } = await lonely(t)
  await (await run({ ttlMs: 60_000 })).stop()
  const told: unknown[] = []
  const beforeReturn = async (names: readonly string[]) =>
    void told.push(names, (await session())?.expiresAfterMs)
  const next = await run({ ttlMs: 30_000, sessionSuffix: '-short', beforeReturn })
  t.ok(next.holds('y'))
  t.same(told, [['y'], 60_000], 'deadlines are shortened while the long session still holds the lease')
  t.equal((await session())?.expiresAfterMs, 30_000)
})
