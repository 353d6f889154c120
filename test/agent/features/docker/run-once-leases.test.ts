import type { Test } from 'tap'
import { ClusterRunOnceLeases } from '../../../../agent/features/docker/run-once-leases.ts'
import { DockerRunOnce } from '../../../../providers/docker/run-once/run-once.ts'
import type { Guard } from '../../../../providers/guard/guard.ts'
import { systemClock } from '../../../../runtime/clock.ts'
import { silent, TestCluster } from '../../../consensus/cluster.ts'
import { FakeMembership } from '../../../discovery/catalog/fixtures.ts'
import { JobHost } from '../../../providers/docker/run-once/job-host.ts'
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
  readonly host: JobHost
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
  refusal: string | null = null,
) {
  const cluster = new TestCluster()
  const ids = await cluster.found(3)
  const nodes = new Map<string, HostNode>()
  const tooMany: string[] = []
  reportAtEnd(t, 'one copy runs', () => tooMany)
  const run = async (id: string, host: JobHost): Promise<void> => {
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
      { source, engine: host.engine, leases, timers: systemClock, ...quiet },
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
  t.teardown(async () => {
    cluster.network.heal()
    await Promise.all([...nodes.values()].map(({ stop }) => stop()))
    await cluster.close()
  })
  const begin = async (id: string): Promise<void> => {
    const host = await JobHost.start(id)
    await host.create(`${id}1`)
    if (refusal !== null) host.refuseGuards(refusal)
    host.docker.onEvent(() => running().length > 1 && tooMany.push(running().join(' and ')))
    await run(id, host)
  }
  await Promise.all(ids.map(begin))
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
  const { ids, tooMany, runsOn, node, running } = await hosts(t)
  const first = await runsOn('it runs', () => true)
  const other = ids.find((id) => id !== first) ?? ''
  await node(other).host.docker.ask(`POST /containers/${other}1/start`)
  await until(() => running().join() === first, { why: 'it is stopped' })
  t.not(tooMany.splice(0).length, 0, 'the observer has seen both')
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
    ids.filter((id) => node(id).host.guardName !== null),
    [first],
    'only the holder has a guard',
  )
  await node(first).stop(true)
  await run(first, host)
  await runsOn('it is back', (id) => id === first)
  t.same([host.calls, host.local.events.includes(`die ${first}1`)], [[`start ${first}1`], false])
  await node(first).runner.detach()
  cluster.network.partition(
    [first],
    ids.filter((id) => id !== first),
  )
  await runsOn('it runs elsewhere', (id) => id !== first)
  t.same([host.calls, host.running()], [[`start ${first}1`], []], 'not the agent has stopped it')
  t.same(tooMany, [])
})

t.test('a host that can have no guard runs its copy, says so, and hands it over at a restart', async (t) => {
  const { tooMany, runsOn, node } = await hosts(t, {}, TIMES.settleMs, 'the proxy refuses')
  const first = await runsOn('it runs', () => true)
  t.match(node(first).guard.problem, /the proxy refuses$/)
  await node(first).stop(true)
  t.same(node(first).host.running(), [])
  await runsOn('it has moved', (id) => id !== first)
  t.same(tooMany, [])
})
