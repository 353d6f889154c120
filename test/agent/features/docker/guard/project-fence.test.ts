import type { Test } from 'tap'
import { ProjectFence } from '../../../../../agent/features/docker/guard/project-fence.ts'
import type { ConsensusClient } from '../../../../../consensus/client.ts'
import { REPLICA_DEFAULTS } from '../../../../../consensus/replica/replica-options.ts'
import { projectLeaseHolder } from '../../../../../providers/guard/fence.ts'
import { type LeaseTiming, PROJECT_TIMING } from '../../../../../providers/guard/timing.ts'
import { systemClock } from '../../../../../runtime/clock.ts'
import { silent, TestCluster } from '../../../../consensus/cluster.ts'
import { JobHost } from '../../../../providers/docker/run-once/job-host.ts'
import { reportAtEnd, safety } from '../../../../safety.ts'
import { until } from '../../../../until.ts'
import { t } from '../../../../world/tap.ts'

const TIMING = {
  renewMs: 200,
  validMs: 2500,
  stopMs: 2500,
  killMs: 2700,
  ttlMs: 2700,
  lockDelayMs: 1000,
  absenceMs: 120_000,
  settleMs: 0,
}
const SHOP = new Set(['shop'])

/** Three hosts. No runner stops their copies, so only the guards do. */
async function site(t: Test, options: { tickMs?: number } = {}) {
  const cluster = new TestCluster()
  const ids = await cluster.found(3, options)
  const hosts = new Map(await Promise.all(ids.map(async (id) => [id, await JobHost.start(id)] as const)))
  const host = (id: string) => hosts.get(id) as JobHost
  const stops: (() => Promise<void>)[] = []
  const twice: string[] = []
  reportAtEnd(t, 'one copy runs', () => twice)
  t.teardown(async () => {
    cluster.network.heal()
    await Promise.all(stops.map((stop) => stop()))
    await cluster.close()
  })
  /** One run of an agent that wants the shop. */
  const agent = async (
    id: string,
    client: ConsensusClient = cluster.client(id),
    timing: LeaseTiming = TIMING,
  ) => {
    let [aheadMs, returns] = [0, true]
    const guard = host(id).newGuard({ ...systemClock, now: () => systemClock.now() + aheadMs })
    const collaborators = { guard, source: host(id).source, client, clock: systemClock, log: silent }
    const fence = new ProjectFence(
      { node: id, nodeId: id, timing },
      { ...collaborators, mayReturn: async () => returns },
    )
    const stop = async (mayReturn = true) => {
      returns = mayReturn
      await fence.stop()
      await guard.stop()
    }
    stops.push(stop)
    await guard.start()
    await fence.start()
    fence.claim(SHOP)
    const stands = (standing: string) =>
      until(() => fence.standing('shop') === standing, { why: () => [standing, fence.note('shop')] })
    const run = async (more = {}) => {
      await stands('may-run')
      twice.push(...ids.filter((other) => other !== id && host(other).running().length > 0))
      await host(id).run('web', { Labels: fence.labels('shop'), ...more })
      await until(() =>
        host(id)
          .source.fates()
          .some(
            ({ translation: { container } }) => container.name === 'web' && container.state === 'running',
          ),
      )
    }
    return { fence, stop, stands, run, skip: (ms: number) => (aheadMs += ms) }
  }
  const holder = async () => projectLeaseHolder((await cluster.client('b').read('default')).view, 'shop')
  return { cluster, host, agent, holder, twice }
}

t.test('an absence outlasts the lease, and ends with the return', async (t) => {
  const { cluster, host, agent, holder, twice } = await site(t)
  const first = await agent('a')
  await first.run()
  await first.stop()
  t.equal(first.fence.standing('shop'), 'unknown')
  const other = await agent('b')
  const later = performance.now() + TIMING.ttlMs + TIMING.lockDelayMs + 1500
  await until(() => performance.now() > later, { why: 'an ordinary lease would have moved' })
  t.same([await holder(), other.fence.note('shop'), host('a').running()], ['a', 'a holds the lease', ['web']])

  const second = await agent('a')
  const seen = new Set([second.fence.standing('shop')])
  second.fence.onChange(() => seen.add(second.fence.standing('shop')))
  await second.stands('may-run')
  t.same([seen.has('must-stop'), host('a').running()], [false, ['web']], 'nothing was stopped')

  cluster.network.partition(['a'], ['b', 'c'])
  await second.stands('must-stop')
  await other.run()
  t.same(twice, [], safety('the guard has ended the copy'))
})

t.test('an absence that was not committed moves no deadline', async (t) => {
  const { cluster, agent, twice } = await site(t)
  const first = await agent('a')
  await first.run()
  const other = await agent('b')
  cluster.network.partition(['a'], ['b', 'c'])
  await first.stop()
  await other.run()
  t.same(twice, [], safety('the guard has ended the copy'))
})

t.test('an agent that is cut off just as it returns has given up the deadline of its absence', async (t) => {
  const { cluster, agent, twice } = await site(t)
  const first = await agent('a')
  await first.run()
  await first.stop()
  const client = cluster.client('a')
  const propose: ConsensusClient['propose'] = async (command, options) => {
    const result = await client.propose(command, options)
    if (command.type !== 'kv.txn') return result
    cluster.network.partition(['a'], ['b', 'c'])
    throw new Error('the answer is lost')
  }
  const get = (target: ConsensusClient, key: keyof ConsensusClient) =>
    key === 'propose' ? propose : target[key].bind(target)
  await agent('a', new Proxy(client, { get }))
  await (await agent('b')).run()
  t.same(twice, [], safety('the guard has ended the copy'))
})

t.test(
  'an agent that ends for good has its copy stopped, frees the lease and removes its guard',
  async (t) => {
    const { host, agent, holder } = await site(t)
    const { fence, run, stands, stop } = await agent('a')
    await run()
    const stopped = stop(false)
    await stands('must-stop')
    t.equal(await holder(), 'a', 'not before the copy has ended')
    await host('a').local.end('web')
    fence.release('shop')
    await stopped
    t.same([await holder(), host('a').guardName], [null, null])
  },
)

t.test('a copy that the engine stops at a shutdown keeps its lease for its whole stop timeout', async (t) => {
  const { cluster, host, agent } = await site(t)
  const { run, stop } = await agent('a')
  await run({ StopTimeout: 60 })
  host('a').refuseGuards('the engine shuts down')
  await host('a').removeGuard()
  await stop(false)
  const { view } = await cluster.client('b').read('default')
  const session = view.session(view.kvGet('constellation/lease/project/shop')?.session ?? '')
  t.equal(session?.expiresAfterMs, 59_000, 'six seconds have passed, and the kill may take five')
})

t.test('without a guard nothing starts, and a copy whose guard cannot be replaced must stop', async (t) => {
  const { host, agent, holder } = await site(t)
  const mend = host('a').refuseGuards('the disk is full')
  const { fence, run, stands, skip } = await agent('a')
  await until(() => /^this host has no guard: .*the disk is full$/.test(fence.note('shop')), {
    why: 'it says why',
  })
  await stands('must-stop')
  t.equal(await holder(), null)
  mend()
  await run()
  host('a').refuseGuards('the disk is full')
  await host('a').removeGuard()
  await stands('unknown')
  skip(30_000)
  await stands('must-stop')
})

t.test('a lease that arrives after its claim was withdrawn is given back', async (t) => {
  const { agent, holder } = await site(t)
  const { fence } = await agent('a')
  await until(async () => (await holder()) === 'a', { why: 'it is held' })
  fence.claim(new Set())
  await until(async () => (await holder()) === null, { why: 'it is free' })
  t.pass()
})

const TIMING_0_6: LeaseTiming = {
  renewMs: 1_000,
  validMs: 11_000,
  stopMs: 11_000,
  killMs: 13_000,
  ttlMs: 12_000,
  lockDelayMs: 5_000,
  absenceMs: 30_000,
  settleMs: 0,
}

for (const [what, before, after] of [
  ['an upgrade', TIMING_0_6, PROJECT_TIMING],
  ['a downgrade', PROJECT_TIMING, TIMING_0_6],
] as const)
  t.test(
    `with the real times, a copy outlasts ${what}, and is killed before a host of the other release starts it`,
    async (t) => {
      // With short ticks, a leader takes each stall of 100 ms for a pause, and gives the session its full time again.
      const { cluster, host, agent, twice } = await site(t, { tickMs: REPLICA_DEFAULTS.tickMs })
      const first = await agent('a', cluster.client('a'), before)
      await first.run({ HostConfig: { Init: false } })
      await first.stop()
      const second = await agent('a', cluster.client('a'), after)
      await second.stands('may-run')
      const { view } = await cluster.client('b').read('default')
      const session = view.session(view.kvGet('constellation/lease/project/shop')?.session ?? '')
      t.has(
        session,
        { expiresAfterMs: after.ttlMs, lockDelayMs: after.lockDelayMs },
        safety('the session has the times that the guard counts on'),
      )
      t.same(host('a').running(), ['web'])

      const other = await agent('b', cluster.client('b'), before)
      cluster.network.partition(['a'], ['b', 'c'])
      await until(() => other.fence.standing('shop') === 'may-run', {
        within: 60_000,
        why: 'the lease moves',
      })
      await other.run()
      t.same(
        [twice, host('a').docker.container('web').exitCode],
        [[], 137],
        safety('the guard has killed the copy'),
      )
    },
  )

t.test('a surrender has the guard kill, and keeps the lease until the surrender releases it', async (t) => {
  const { host, agent, holder } = await site(t)
  const sick = await agent('a')
  await sick.run()
  const surrender = sick.fence.surrender('shop')
  sick.fence.release('shop')
  await until(() => host('a').running().length === 0, { why: 'the guard kills' })
  const other = await agent('b')
  await until(() => other.fence.note('shop') === 'a holds the lease')
  t.same([await holder(), sick.fence.standing('shop')], ['a', 'must-stop'])
  surrender.end()
  await sick.stands('may-run')
  sick.fence.surrender('shop').release()
  await other.run()
})
