import { Registry } from 'prom-client'
import t, { type Test } from 'tap'
import { alertSource } from '../../../agent/features/notify/alert-source.ts'
import { type Finding, finding } from '../../../agent/findings/finding.ts'
import { Notifier } from '../../../providers/notify/notifier.ts'
import type { QueueReport } from '../../../providers/notify/outbox/queue.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { localCluster } from '../../agent/local-cluster.ts'
import { FakeMembership } from '../../discovery/catalog/fixtures.ts'
import { until } from '../../until.ts'
import { Bench, cause } from './fixtures.ts'

t.setTimeout(120_000)

const full = finding('disk-full', { node: 'n2', severity: 'fail', seen: 'n2 has no room' })
const noQuorum = finding('no-quorum', { node: null, seen: 'too few' })

/** Starts the notifier of `node`, which hears the nodes of `side`. Answers how to read the titles in its queue. */
async function startOn(
  t: Test,
  { client, context }: Bench,
  node: string,
  side: readonly string[],
  found: Finding,
) {
  const membership = new FakeMembership(node)
  for (const name of side) membership.set(name, { meta: { notify: '1' } })
  const subscribe = (listener) => {
    listener({ findings: [found], hidden: [] })
    return () => {}
  }
  const catalog = { node: () => undefined, instances: () => [] }
  const notifier = new Notifier(
    { node, cluster: 'home' },
    {
      options: () => ({ ...context.options(), policy: { ...context.options().policy, afterMs: 0 } }),
      client,
      membership,
      clock: systemClock,
      log: context.log,
      metrics: new Registry(),
      leases: { list: () => [], onChange: () => () => {} },
      reports: { offer() {}, ask: async () => true },
      alertSource: (told) => alertSource({ findings: { subscribe }, catalog, membership }, told),
      onEvent: () => () => {},
    },
  )
  t.teardown(() => notifier.stop())
  await notifier.start()
  const titles = async () => (await notifier.queue()).messages.map(({ body }) => Object(body).title)
  return { notifier, titles }
}

t.test('each side of a partition has one sender, which hands over its incident afterwards', async (t) => {
  const bench = new Bench()
  bench.client.leader = null
  const sides = [
    ['n1', 'n3'],
    ['n2', 'n4'],
  ]
  const all = await Promise.all(
    sides.flatMap((side) => side.map((node) => startOn(t, bench, node, side, noQuorum))),
  )
  const counts = async () =>
    (await Promise.all(all.map(({ titles }) => titles()))).map(({ length }) => length)
  await until(async () => (await counts()).join() === '1,0,1,0')
  bench.client.leader = 'peer-2'
  for (const { notifier } of all) notifier.reconsider()
  await until(async () => (await bench.context.store.read()).incidents.size > 0)
  await bench.run(100, [])
  t.match(bench.heard().at(-1), 'Resolved: no quorum')
})

t.test('the only voter tells of its full disk, although it is not the first by name', async (t) => {
  const bench = new Bench()
  bench.client.extra = { diskFull: 'ENOSPC' }
  const { titles } = await startOn(t, bench, 'n2', ['n1', 'n2'], full)
  await until(async () => (await titles()).length > 0)
  t.same(await titles(), ['(direct) Failure: n2 has no room'])
})

t.test('a warning that becomes a failure is also told without a quorum', async (t) => {
  const bench = new Bench()
  await bench.run(100, [cause(full.id, { severity: 'warn', seen: 'little room' })])
  bench.client.leader = null
  const { titles } = await startOn(t, bench, 'n2', ['n2'], full)
  await until(async () => (await titles()).length > 1)
  t.same(await titles(), ['Warning: little room', '(direct) Failure: n2 has no room'])
})

t.test('a node that has restarted does not relay that the others have joined', async (t) => {
  const names = ['n1', 'n2', 'n3'] as const
  const relay = { url_file: '/unread', secret_file: '/unread', batch_wait: '100ms' }
  const nodes = await localCluster(t, names, { notify: { relay } })
  const queue = async () =>
    (await (await fetch(`http://${nodes.n1.address}/api/v1/notify`)).json()) as QueueReport
  await until(async () => (await queue()).sender !== null)
  const name = (await queue()).sender === 'n3' ? 'n2' : 'n3'
  const node = nodes[name]
  await node.stop()
  const since = new Date().toISOString()
  await node.start()
  await until(async () => (await node.run('leases', 'move', 'notifier', name)).code === 0)
  await node.put('/v1/event/fire/last')
  const relayed = async () =>
    (await queue()).messages
      .flatMap(({ body }) => (body.type === 'events' ? body.events : []))
      .filter(({ seenBy, time }) => seenBy === name && time >= since)
      .map(({ type }) => type)
  await until(async () => (await relayed()).includes('user-event'))
  t.notMatch((await relayed()).join(), 'node-joined')
})
