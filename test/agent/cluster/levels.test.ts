import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { ClusterLevel } from '../../../agent/cluster/levels/cluster-level.ts'
import { LevelGate } from '../../../agent/cluster/levels/gate.ts'
import { guardedClient, type ProposalCall } from '../../../agent/cluster/levels/guarded-client.ts'
import { LEVEL, levelMeta, OWN_LEVEL } from '../../../agent/cluster/levels/table.ts'
import type { NamedPeer } from '../../../agent/cluster/peer-names/peer-names.ts'
import { levelFindings } from '../../../agent/findings/rules/levels.ts'
import {
  type Command,
  FEATURE_CLAIM_PREFIX,
  FEATURE_PREFIX,
  type RaftPeer,
} from '../../../consensus/client.ts'
import { drawNonce, levelIn } from '../../../discovery/mesh/handshake/proof-messages.ts'
import type { PeerEvent } from '../../../discovery/mesh/types.ts'
import { FakeMembership } from '../../discovery/catalog/fixtures.ts'
import { memoryLog } from '../../discovery/health/fixtures.ts'
import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'
import { FakeConsensus } from '../http/fake-consensus.ts'

const CLUSTER = 'ours'
const OURS = { version: '0.3.0', cluster: CLUSTER, ...levelMeta(LEVEL.first) }
const release = (version: string) => ({ meta: { version, cluster: CLUSTER } })
const set = (key: string): Command => ({ type: 'kv.set', key, value: new Uint8Array(), flags: 0n })
const RECORD = `${FEATURE_PREFIX}pulse/last`

async function node(
  t: Test,
  { peers = [] as string[], dataDir = t.testdir(), client = new FakeConsensus() } = {},
) {
  const membership = new FakeMembership('n1')
  membership.setMeta(OURS)
  client.extra = { id: 'n1', clusterId: CLUSTER, peers: ['n1', ...peers].map((id) => ({ id }) as RaftPeer) }
  const peerNames = new Map<string, NamedPeer>()
  const levels = new ClusterLevel({ dataDir }, { client, membership, peerNames, log: memoryLog().log })
  t.teardown(() => levels.stop())
  await levels.start()
  return { client, membership, peerNames, levels, guarded: guardedClient(client, levels) }
}

t.test('every node that may come back with a vote or is listed as running counts', async (t) => {
  const { membership, peerNames, levels } = await node(t, {
    peers: ['stopped', 'remembered', 'upgraded', 'unmet'],
  })
  membership.set('client', release('0.1.0'))
  membership.set('failed', { ...release('0.1.0'), status: 'failed' })
  membership.set('stopped', { ...release('0.1.0'), status: 'left' })
  membership.set('removed', { ...release('0.1.0'), status: 'left' })
  membership.set('stray', { meta: { version: '0.1.0', cluster: 'theirs' } })
  membership.set('newer', release('0.2.0'))
  for (const [name, level] of [
    ['remembered', 1],
    ['upgraded', 3],
  ] as const)
    peerNames.set(name, { id: name, name, address: '', status: 'unknown', level })
  t.match(
    levels.refusal(LEVEL.features),
    ': client (0.1.0), failed (0.1.0), stopped (0.1.0), remembered (down), unmet (its release is unknown). Upgrade',
  )
  t.match(levels.refusal(LEVEL.levels), 'newer (0.2.0)')
  t.match(levels.refusal(OWN_LEVEL + 1), /n1 \(0\.3\.0\).*a release after/, 'and so does this node')
})

t.test('each way to store a key of a feature requires its level', async (t) => {
  const { client, membership, levels, guarded } = await node(t)
  membership.set('n2', release('0.1.0'))
  const write = { key: RECORD, value: new Uint8Array(), flags: 0n }
  const commands: Command[] = [
    set(RECORD),
    { type: 'kv.acquire', ...write, session: 's' },
    { type: 'kv.txn', operations: [{ verb: 'set', ...write }] },
    {
      type: 'kv.txn',
      operations: [
        { verb: 'delete', key: 'a' },
        { verb: 'cas', ...write, index: 0 },
      ],
    },
    { type: 'kv.txn', operations: [{ verb: 'lock', ...write, session: 's' }] },
  ]
  for (const command of commands)
    await t.rejects(guarded.propose(command), { code: 'CST_REFUSED', message: /n2/ })
  t.strictSame(client.proposals, [])
  for (const key of ['user', `${FEATURE_CLAIM_PREFIX}pulse/x`]) await guarded.propose(set(key))
  await guarded.propose({ type: 'kv.delete', key: RECORD })
  t.equal(levels.level, LEVEL.first, 'other writes need no level')

  membership.set('n2', release('0.2.0'))
  await guarded.propose(set(RECORD))
  t.equal(levels.level, LEVEL.features)
  const [raised, stored] = client.proposals.slice(-2).map(({ command }) => 'key' in command && command.key)
  t.strictSame([raised, stored], [`${FEATURE_CLAIM_PREFIX}level`, RECORD], 'the level is committed first')
  membership.set('n3', release('0.1.0'))
  await t.resolves(guarded.propose(set(`${RECORD}2`)), 'a node that is kept out holds nothing up')
})

t.test('records of 0.2.0 beside an older member are kept up, and no request adds one', async (t) => {
  const client = new FakeConsensus()
  await client.propose(set(RECORD))
  const { membership, levels, guarded } = await node(t, { client, peers: ['n2'] })
  t.strictSame(levelFindings(levels), [], 'a node of an unknown release is not blamed')
  membership.set('n2', release('0.1.0'))
  t.match(levelFindings(levels), [{ id: 'old-release-is-member:n2', severity: 'fail' }])
  const requested: ProposalCall = { isRequested: true }
  await t.rejects(guarded.propose(set(`${RECORD}2`), requested), { code: 'CST_REFUSED' })
  await t.resolves(guarded.propose(set(RECORD), requested))
  await t.resolves(guarded.propose(set(`${RECORD}2`)), 'a renewal adds keys')
  t.equal(levels.level, LEVEL.first)
  membership.set('n2', release('0.2.0'))
  await until(() => levels.level === LEVEL.features)
})

t.test('a node without the state knows the level from gossip, and then from its disk', async (t) => {
  const dataDir = t.testdir()
  const first = await node(t, { dataDir })
  first.membership.set('stray', { meta: { cluster: 'theirs', ...levelMeta(LEVEL.levels) } })
  first.membership.set('n2', { meta: { ...OURS, ...levelMeta(LEVEL.features) } })
  await first.levels.stop()
  const second = await node(t, { dataDir })
  t.equal(second.levels.level, LEVEL.features)

  second.membership.set('n2', { meta: { ...OURS, level: '9/9' } })
  await second.levels.stop()
  await t.rejects(
    node(t, { dataDir }),
    { message: /need a release after 0\.9\.0/ },
    'it does not start above its level',
  )
  t.equal(readFileSync(join(dataDir, 'level.json'), 'utf8'), '{"level":9}')
})

t.test('the gate judges the run that is connected, not what gossip says of an earlier one', async (t) => {
  const [membership, client, cluster] = [new FakeMembership('n1'), new FakeConsensus(), { level: 2 }]
  const told = new Map<string, number | null>()
  let tell = (_event: PeerEvent): void => {}
  const mesh = {
    levelOf: (peer: string) => told.get(peer) ?? null,
    connected: () => [...told.keys()],
    onPeer(listener: typeof tell) {
      tell = listener
      return () => {}
    },
  }
  const gate = new LevelGate({ cluster, mesh, membership, client })
  const connect = (level: number | null): void => {
    told.set('n2', levelIn(drawNonce(level)))
    tell({ type: 'connected', peer: 'n2', address: '' })
  }
  const open = (direction: 'in' | 'out' = 'in') =>
    ['raft', 'consensus', 'keyring', 'swim']
      .filter((each) => gate.refusal('n2', each, direction) === null)
      .join()
  const [all, gossip] = ['raft,consensus,keyring,swim', 'swim']

  connect(OWN_LEVEL)
  t.equal(open(), all, 'a node that tells its level waits for no gossip')
  connect(null)
  t.equal(open(), gossip, 'one that tells none does')
  membership.set('n2', { meta: OURS })
  t.equal(open(), gossip, 'it was downgraded a moment ago')
  membership.set('n2', release('0.2.0'))
  t.equal(open(), all)
  membership.set('n2', { status: 'left' })
  t.equal(open(), all, 'it may end its writes while it stops')
  connect(null)
  t.equal(open(), gossip, 'but may return as 0.1.0')
  membership.set('n2', { ...release('0.1.0'), status: 'alive' })
  t.strictSame([open(), open('out')], [gossip, gossip])
  client.leader = 'n2'
  t.equal(open('out'), 'consensus,swim', 'on etcd it may lead all the same')
  told.clear()
  membership.set('n2', { meta: OURS })
  t.equal(open('out'), all, 'an upgraded node is dialled')
})
