import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { Registry } from 'prom-client'
import t, { type Test } from 'tap'
import { alertSource } from '../../../agent/features/notify/alert-source.ts'
import { type Finding, finding } from '../../../agent/findings/finding.ts'
import { afterQuorumCouldReturn } from '../../../providers/notify/direct.ts'
import { Notifier } from '../../../providers/notify/notifier.ts'
import type { QueueReport } from '../../../providers/notify/outbox/queue.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { localCluster } from '../../agent/local-cluster.ts'
import { FakeMembership } from '../../discovery/catalog/fixtures.ts'
import { FakeTimers } from '../../fake-timers.ts'
import { until } from '../../until.ts'
import { Bench, cause, messageOf, NEVER } from './fixtures.ts'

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

/** A receiver on loopback that is cut off until `plugIn`, and a bench without a leader that sends to it. */
async function cutOff(t: Test) {
  const titles: string[] = []
  const server = createServer(async (request, response) => {
    titles.push(Object(await json(request)).title)
    response.end()
  })
  t.teardown(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  await once(server.close(), 'close')
  const file = join(t.testdir(), 'url')
  writeFileSync(file, `http://127.0.0.1:${port}/topic`, { mode: 0o600 })
  const bench = new Bench({ ntfy: { url_file: file } })
  bench.client.leader = null
  return { bench, titles, plugIn: () => once(server.listen(port, '127.0.0.1'), 'listening') }
}

t.test('each side of a partition has one sender, which hands over its incident afterwards', async (t) => {
  const { bench, plugIn } = await cutOff(t)
  await plugIn()
  const sides = [
    ['n1', 'n3'],
    ['n2', 'n4'],
  ]
  const all = await Promise.all(
    sides.flatMap((side) => side.map((node) => startOn(t, bench, node, side, noQuorum))),
  )
  const states = async () =>
    (await Promise.all(all.map(({ notifier }) => notifier.queue()))).map(({ messages }) =>
      messages.map(({ state }) => state),
    )
  await until(async () => (await states()).join() === 'sent,,sent,', { why: states })
  bench.client.leader = 'peer-2'
  for (const { notifier } of all) notifier.reconsider()
  await until(async () => (await bench.context.store.read()).incidents.size > 0)
  await bench.run(100, [])
  t.match(bench.heard().at(-1), 'Resolved: no quorum')
})

t.test('what could not leave without a quorum is dropped when the quorum is back', async (t) => {
  const { bench } = await cutOff(t)
  const { notifier } = await startOn(t, bench, 'n3', ['n3'], noQuorum)
  await until(async () => (await notifier.queue()).messages[0]?.attempts === 1)
  bench.client.leader = 'peer-2'
  notifier.reconsider()
  await until(async () => (await notifier.queue()).receivers[0]?.state === 'ok')
  await bench.run(300, [])
  t.same(bench.heard(), [])
})

t.test('a receiver that is back before the quorum does not hear that there is none', async (t) => {
  const { bench, titles, plugIn } = await cutOff(t)
  const { context, answer } = bench
  const timers = new FakeTimers()
  const direct = afterQuorumCouldReturn(context.deliver, {
    timers,
    settleMs: () => 15_000,
    isAlone: () => true,
  })
  const [receiver] = context.options().receivers
  const quorum = new AbortController()
  t.match(await direct(receiver, messageOf('a'), quorum.signal), { code: 'NTF_UNREACHABLE' })
  await plugIn()
  const attempt = direct(receiver, messageOf('a'), quorum.signal)
  await until(() => timers.pending().length > 0)
  timers.advance(14_000)
  quorum.abort()
  t.match(await attempt, { code: 'NTF_UNREACHABLE' })
  t.same([...bench.attempts, ...titles], [])
  timers.advance(1000)
  t.equal(
    await direct(receiver, messageOf('a'), NEVER),
    answer('ntfy'),
    'without a quorum it leaves after all',
  )
  t.equal(bench.attempts.length, 1)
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
