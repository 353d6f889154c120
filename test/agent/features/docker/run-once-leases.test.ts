import type { Test } from 'tap'
import { ClusterRunOnceLeases } from '../../../../agent/features/docker/run-once-leases.ts'
import { DockerRunOnce } from '../../../../providers/docker/run-once/run-once.ts'
import type { Guard } from '../../../../providers/guard/guard.ts'
import { systemClock } from '../../../../runtime/clock.ts'
import { silent, TestCluster } from '../../../consensus/cluster.ts'
import { FakeMembership } from '../../../discovery/catalog/fixtures.ts'
import { GuardedHost } from '../../../providers/guard/guarded-host.ts'
import { reportAtEnd } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'

const TIMES = {
  renewMs: 300,
  validMs: 2000,
  stopMs: 2100,
  killMs: 2200,
  ttlMs: 2500,
  lockDelayMs: 1000,
  absenceMs: 60_000,
  settleMs: 300,
}
const SERVICE = 'job'

interface HostNode {
  readonly host: GuardedHost
  readonly leases: ClusterRunOnceLeases
  readonly runner: DockerRunOnce
  readonly guard: Guard
  /** Ends this run of the agent. */
  stop(mayReturn?: boolean): Promise<void>
}

/** Three hosts with a container each, watched all the time. */
async function hosts(
  t: Test,
  priorities: Readonly<Record<string, string>> = {},
  settleMs = TIMES.settleMs,
  refusal: Error | null = null,
) {
  const cluster = new TestCluster()
  const ids = await cluster.found(3)
  const nodes = new Map<string, HostNode>()
  const tooMany: string[] = []
  reportAtEnd(t, 'one copy runs', () => tooMany)
  const run = async (id: string, host: GuardedHost): Promise<void> => {
    const membership = new FakeMembership(id)
    for (const other of ids) membership.set(other, { meta: { priority: priorities[other] ?? '100' } })
    const [client, guard, { source }] = [cluster.client(id), host.newGuard(), host]
    let returns = false
    const leases = new ClusterRunOnceLeases(
      { node: id, nodeId: id, ownContainer: '', timing: { ...TIMES, settleMs } },
      {
        membership,
        status: () => client.status(),
        client,
        clock: systemClock,
        log: silent,
        guard,
        source,
        mayReturn: async () => returns,
      },
    )
    const quiet = { log: silent, metrics: { ranOnce: () => {} }, onEvent: () => {} }
    const runner = new DockerRunOnce(
      { ownContainer: '' },
      { source, engine: host, leases, timers: systemClock, ...quiet },
    )
    const part = leases.around(runner)
    const stop = async (mayReturn = false) => {
      returns = mayReturn
      await part.stop()
      await guard.stop()
    }
    nodes.set(id, { host, leases, runner, guard, stop })
    await guard.start()
    await part.start()
  }
  const running = () => [...nodes].flatMap(([id, { host }]) => (host.running().length > 0 ? [id] : []))
  const watch = setInterval(() => {
    if (running().length > 1) tooMany.push(running().join(' and '))
  }, 1)
  t.teardown(async () => {
    clearInterval(watch)
    cluster.network.heal()
    await Promise.all([...nodes.values()].map(({ stop, host }) => stop().then(() => host.close())))
    await cluster.close()
  })
  for (const id of ids) {
    const host = new GuardedHost()
    host.refusal = refusal
    host.put({ id: `${id}1` })
    await run(id, host)
  }
  const node = (id: string): HostNode => {
    const found = nodes.get(id)
    if (found === undefined) throw new Error(`no node ${id}`)
    return found
  }
  return {
    cluster,
    ids,
    tooMany,
    running,
    node,
    run,
    runsOn: (what: string, isSo: (id: string) => boolean) =>
      until(
        () => {
          const [id] = running()
          return id !== undefined && isSo(id) && node(id).leases.held().includes(SERVICE) && id
        },
        { why: what },
      ),
  }
}

t.test('one copy runs, on the preferred node, and moves with a cordon and an agent that ends', async (t) => {
  const { cluster, tooMany, runsOn, node } = await hosts(t, { b: '10' }, 1500)
  t.equal(await runsOn('it runs', () => true), 'b')
  await cluster.client('a').cordon('b', 'b')
  const second = await runsOn('it has moved', (id) => id !== 'b')
  await cluster.client('a').uncordon('b')
  await until(() => node('b').leases.mayKeep(SERVICE), { why: 'the preferred node could take it' })
  t.ok(node(second).leases.held().includes(SERVICE), 'no needless move')
  await node(second).stop()
  t.same(node(second).host.running(), [])
  await runsOn('it has moved', (id) => id !== second)
  t.same(tooMany, [])
})

t.test('a host that is cut off has stopped its copy before another starts', async (t) => {
  const { cluster, ids, tooMany, runsOn, node } = await hosts(t)
  const first = await runsOn('it runs', () => true)
  cluster.network.partition(
    [first],
    ids.filter((id) => id !== first),
  )
  const second = await runsOn('it runs elsewhere', (id) => id !== first)
  t.same(node(first).host.running(), [])
  t.match(node(first).host.calls.at(-1), /^stop .* 10$/)
  cluster.network.heal()
  await until(() => node(first).runner.note(SERVICE)?.endsWith(`${second} holds the lease`), {
    why: 'the first one stands by',
  })
  t.same(tooMany, [])
})

t.test('without a quorum nothing runs, and with one it does again', async (t) => {
  const { cluster, ids, tooMany, running, runsOn } = await hosts(t)
  await runsOn('it runs', () => true)
  for (const id of ids) {
    cluster.network.partition(
      [id],
      ids.filter((other) => other !== id),
    )
  }
  await until(() => running().length === 0, { why: 'it is stopped' })
  cluster.network.heal()
  await runsOn('it runs again', () => true)
  t.same(tooMany, [])
})

t.test('a copy that is started by hand is stopped, and the other runs on', async (t) => {
  const { ids, runsOn, node, running } = await hosts(t)
  const first = await runsOn('it runs', () => true)
  const other = ids.find((id) => id !== first) ?? ''
  node(other).host.put({ id: `${other}1`, status: 'running' })
  await until(() => running().join() === first, { why: 'it is stopped' })
  t.same(
    node(first).host.calls.filter((call) => call.startsWith('stop')),
    [],
  )
})

t.test('a restart stops nothing, and the guard stops the copy of an agent that then hangs', async (t) => {
  const { cluster, ids, tooMany, runsOn, node, run } = await hosts(t)
  const first = await runsOn('it runs', () => true)
  const { host } = node(first)
  t.same(
    ids.filter((id) => node(id).host.hasGuard),
    [first],
    'only the holder has a guard',
  )
  await node(first).stop(true)
  await run(first, host)
  await runsOn('it is back', (id) => id === first)
  t.same([host.calls, host.enforced], [[`start ${first}1`], []])
  await node(first).runner.detach()
  cluster.network.partition(
    [first],
    ids.filter((id) => id !== first),
  )
  await runsOn('it runs elsewhere', (id) => id !== first)
  t.equal(host.enforced.length, 1)
  t.same(tooMany, [])
})

t.test('a host that can have no guard runs its copy, says so, and hands it over at a restart', async (t) => {
  const { tooMany, runsOn, node } = await hosts(t, {}, TIMES.settleMs, new Error('the proxy refuses'))
  const first = await runsOn('it runs', () => true)
  t.equal(node(first).guard.problem, 'the proxy refuses')
  await node(first).stop(true)
  t.same(node(first).host.running(), [])
  await runsOn('it has moved', (id) => id !== first)
  t.same(tooMany, [])
})
