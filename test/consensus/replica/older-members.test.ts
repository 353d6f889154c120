import { isBinaryRecord } from '../../../consensus/state/binary-record.ts'
import { decodeRecord, encodeRecord } from '../../../consensus/state/codec.ts'
import { decodeEntry } from '../../../consensus/storage/entry-codec.ts'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'
import { get, set, TestCluster } from '../cluster.ts'

/** Three nodes. Those in `older` offer no binary records and drop frames with runs, as a release before them does. */
async function found(t: { teardown(fn: () => Promise<void>): void }, older: Set<string>) {
  const cluster = new TestCluster()
  t.teardown(() => cluster.close())
  cluster.network.drops = ({ kind, from, to, payload }) => {
    if (kind !== 'message') return false
    if (older.has(from)) payload[2] = (payload[2] ?? 0) & ~8
    return older.has(to) && payload[0] === 3
  }
  const ids = await cluster.found(3, { tickMs: 50 })
  const leader = await cluster.leader()
  const [follower = ''] = ids.filter((id) => id !== leader)
  const has = (id: string, value: string) =>
    until(async () => (await get(cluster.client(id), 'k', 'stale')) === value, { why: `${id} has ${value}` })
  /** Writes, and answers whether the leader has stored the entry as a binary record. */
  const write = async (value: string): Promise<boolean> => {
    const { index } = await cluster.client(leader).propose(set('k', value))
    return (await binaryIn(leader)).includes(index)
  }
  const binaryIn = async (id: string): Promise<number[]> =>
    (await cluster.member(id).store.open()).entries
      .filter(({ data }) => isBinaryRecord(data))
      .map(({ index }) => index)
  await until(() => write('first'), { why: 'the leader has heard all' })
  return { cluster, leader, follower, has, write, binaryIn }
}

t.test('commands are binary only while every member reads them', async (t) => {
  const older = new Set<string>()
  const { follower, has, write } = await found(t, older)
  older.add(follower)
  await until(async () => !(await write('back')), { why: 'the leader hears of the older release' })
  t.equal(await write('mixed'), false)
  await has(follower, 'mixed')
  older.clear()
  await until(() => write('upgraded'), { why: 'the leader hears of the upgrade' })
})

t.test('a member that returns with an older release gets what it has missed as JSON', async (t) => {
  const older = new Set<string>()
  const { cluster, follower, has, write, binaryIn } = await found(t, older)
  await has(follower, 'first')
  await cluster.stop(follower)
  const before = await binaryIn(follower)
  for (let i = 0; i < 10; i++) t.equal(await write(`${i}`), true)
  older.add(follower)
  await cluster.restart(follower)
  await has(follower, '9')
  t.same(await binaryIn(follower), before, safety('no binary record has entered its log'))
})

t.test('a client is fed binary records only if it says that it reads them', async (t) => {
  const { cluster, leader, write } = await found(t, new Set())
  await write('before')
  const { clusterId, appliedIndex: index, term } = cluster.client(leader).status()
  t.equal(await write('fed'), true)
  const formatFor = async (offer: object): Promise<number | undefined> => {
    const request = encodeRecord({
      op: 'follow',
      clusterId,
      index,
      term,
      fresh: true,
      transfer: null,
      ...offer,
    })
    const answer = decodeRecord(
      await cluster.network.transport('x').request(leader, request, { timeoutMs: 20_000 }),
    )
    const [entry = new Uint8Array()] = (answer as { value: { body: { entries: Uint8Array[] } } }).value.body
      .entries
    return decodeEntry(entry).data[0]
  }
  t.same([await formatFor({}), await formatFor({ readsBinary: true })], [1, 3])
})
