import { beforeTail, sparingFollowers, trimLog } from '../../../consensus/snapshots/retention.ts'
import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'
import { get, set, TestCluster } from '../cluster.ts'
import { RaftGroup } from '../raft/harness.ts'
import { FaultyStore } from '../storage/faulty-store.ts'
import { MemoryStore } from '../storage/memory-store.ts'

t.test('a large state is saved seldom, its log leaves memory, and a new member still gets all', async (t) => {
  const cluster = new TestCluster()
  t.teardown(() => cluster.close())
  const { client } = (await cluster.add('a', { expect: 1, snapshotEntries: 10 })).node
  await client.propose(set('large', 'x'.repeat(400_000)))
  for (let i = 0; i < 200; i++) await client.propose(set('small', `${i}`))
  t.ok(client.status().snapshotIndex < 20, 'one snapshot, not twenty')
  await until(() => client.status().firstLogIndex > 150)
  const joined = (await cluster.add('b', { expect: 0 })).node.client
  await until(async () => (await get(joined, 'small', 'stale')) === '199')
  t.same(cluster.fatal, [])
})

t.test('a node that stops gives up its snapshot, and starts again from its log', async (t) => {
  const cluster = new TestCluster()
  t.teardown(() => cluster.close())
  const store = new FaultyStore(new MemoryStore())
  const { node } = await cluster.add('a', { expect: 1, snapshotEntries: 10, store })
  const save = store.saveSnapshot.bind(store)
  const outcomes: string[] = []
  store.saveSnapshot = async (...given) => {
    outcomes.push('begun')
    await until(() => node.client.status().leader === null)
    await save(...given)
    outcomes.push('saved')
  }
  for (let i = 0; i < 15; i++) await node.client.propose(set('k', `${i}`))
  await node.stop()
  t.same(outcomes, ['begun'])
  store.saveSnapshot = save
  t.equal(await get((await cluster.add('a', { expect: 1, store })).node.client, 'k'), '14')
  t.same(cluster.fatal, [])
})

t.test('a leader keeps what a follower lacks, until that is older than the previous snapshot', async (t) => {
  const group = new RaftGroup(['a', 'b', 'c'])
  group.campaign('a')
  group.drops = ({ to }) => to === 'c'
  group.propose('a', ...'23456789')
  group.settle()
  const leader = group.raft('a')
  t.equal(beforeTail(leader.log, { entries: 5, bytes: 3 }), 6, 'the tail is bounded in bytes too')
  for (const id of ['a', 'b']) trimLog(group.raft(id), { entries: 2, bytes: 100 })
  t.same([leader.log.firstIndex, group.raft('b').log.firstIndex], [2, 8])
  t.equal(sparingFollowers(leader, 7), 1)
  group.compact('a', 8)
  t.equal(sparingFollowers(leader, 7), 7)
})

t.test('a burst has fewer snapshots, and the last one follows without another write', async (t) => {
  const cluster = new TestCluster()
  t.teardown(() => cluster.close())
  let skippedMs = 0
  const clock = { now: (): number => performance.now() + skippedMs, wall: Date.now }
  const settings = { expect: 1, snapshotEntries: 10, snapshotPauseMs: 600_000, clock }
  const { client } = (await cluster.add('a', settings)).node
  const indexes = new Set<number>()
  for (let i = 0; i < 100; i++) {
    await client.propose(set('k', `${i}`))
    indexes.add(client.status().snapshotIndex)
  }
  t.same([...indexes], [1, 11, 71])
  skippedMs = settings.snapshotPauseMs
  await until(() => client.status().snapshotIndex > 100)
})
