import type { Test } from 'tap'
import { OwnAccessCopy } from '../../../agent/security/access/state/own-copy.ts'
import { ACCESS_PREFIX } from '../../../consensus/client.ts'
import { INDEXES_PER_ROUND } from '../../../consensus/pair/rounds.ts'
import { RecordMap } from '../../../consensus/records/record-map.ts'
import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'
import { get, set, silent } from '../cluster.ts'
import { Hosts } from '../engines/hosts.ts'
import { operationOf } from '../network.ts'

/** Two nodes that both have `k=shared`. `a` is the only voter, unless both found the cluster. */
async function pairOf(t: Test, founders = 'a'): Promise<Hosts> {
  const hosts = await new Hosts(t, 'raft', []).found(founders)
  hosts.waitMs = Number.POSITIVE_INFINITY
  if (founders === 'a') await add(hosts, 'b')
  await hosts.client('a').propose(set('k', 'shared'))
  await agree(hosts, 'shared')
  return hosts
}

async function add(hosts: Hosts, id: string): Promise<void> {
  await hosts.start(id)
  await until(() => ['learner', 'follower'].includes(hosts.client(id).status().role))
}

const standing = (hosts: Hosts, id: string) => hosts.client(id).status().pair?.standing

async function agree(hosts: Hosts, value: string, ids = 'ab'): Promise<void> {
  for (const id of ids) {
    const why = () => [id, hosts.client(id).status()]
    await until(async () => (await get(hosts.client(id), 'k', 'stale')) === value, { why })
    await until(() => (standing(hosts, id) ?? 'current') === 'current', { why })
  }
}

/** Takes over, sets `k`, and answers the index of that write. */
async function takeOver(hosts: Hosts, id: string, value: string): Promise<number> {
  const { pair } = hosts.host(id)
  // The last message of a node that has just stopped may still arrive, and rightly counts as a sign of life.
  await pair.takeOver(false).catch((error) => {
    if (!/ answers, /.test(error.message)) throw error
    return pair.takeOver(false)
  })
  return (await hosts.client(id).propose(set('k', value))).index
}

const setAside = ({ setAside }: Hosts) =>
  setAside.map(([id, { records }]) => `${id}: ${records.map(({ value }) => Buffer.from(value))}`)

const forget = (hosts: Hosts, id: string, gone: string) =>
  until(() =>
    hosts
      .client(id)
      .removePeer(gone)
      .then(() => true),
  )

for (const founders of ['a', 'ab']) {
  t.test(`voters ${founders}: two nodes take over in turn, and the old one never leads`, async (t) => {
    const hosts = await pairOf(t, founders)
    let before = 0
    for (const [dead = '', survivor = ''] of ['ab', 'ba', 'ab']) {
      await hosts.stop(dead, survivor)
      await hosts.start(survivor)
      const index = await takeOver(hosts, survivor, survivor)
      t.ok(index > before + INDEXES_PER_ROUND / 2)
      before = index
      hosts.leaders.clear()
      await hosts.start(dead)
      await agree(hosts, survivor)
      t.notOk(hosts.leaders.has(dead))
      t.match(hosts.client(dead).status(), { role: 'learner', leader: survivor })
    }
    t.strictSame(setAside(hosts), ['a: shared', 'b: b', 'a: a'])
  })
}

t.test('a leader that was only cut off gives way, and sets aside what it wrote alone', async (t) => {
  const hosts = await pairOf(t)
  const seen = new Set<string | undefined>()
  hosts.client('a').onStatus(({ pair }) => seen.add(pair?.standing))
  hosts.network.partition(['a'], ['b'])
  t.equal(await hosts.host('b').pair.takeOver(true), true)
  t.equal(hosts.client('b').status().role, 'learner', 'a dry run changes nothing')
  t.equal(await hosts.host('a').pair.takeOver(false), false, 'the leader needs no takeover')
  await takeOver(hosts, 'b', 'new')
  await hosts.client('a').propose(set('k', 'alone'))
  hosts.network.heal()
  await agree(hosts, 'new')
  t.strictSame([...seen], ['returning', 'current'])
  t.strictSame(setAside(hosts), ['a: alone'])
})

t.test('the copies that the old leader keeps of records and access rules lose what was undone', async (t) => {
  const hosts = await pairOf(t)
  const client = hosts.client('a')
  const key = `${ACCESS_PREFIX}rule`
  await hosts.client('b').propose(set(key, 'shared'))
  await get(hosts.client('b'), key)
  const collaborators = { client, log: silent, onChange: () => {} }
  const records = new RecordMap(
    { prefix: ACCESS_PREFIX, decode: ({ value }) => `${Buffer.from(value)}` },
    collaborators,
  )
  const access = new OwnAccessCopy(t.testdir(), collaborators)
  const copies = async () => {
    await records.refresh('default')
    return [records.values.get('rule'), (await access.current({})).entries.get(key)?.text]
  }
  hosts.network.partition(['a'], ['b'])
  await client.propose(set(key, 'alone'))
  t.strictSame(await copies(), ['alone', 'alone'])
  await takeOver(hosts, 'b', 'new')
  hosts.network.heal()
  await agree(hosts, 'new')
  t.strictSame(await copies(), ['shared', 'shared'])
  await access.stop()
})

t.test('of two nodes that took over from each other, the one with the higher indexes stays', async (t) => {
  const hosts = await pairOf(t, 'ab')
  hosts.network.partition(['a'], ['b'])
  const [a, b] = await Promise.all([takeOver(hosts, 'a', 'a'), takeOver(hosts, 'b', 'b')])
  t.ok(b > a)
  hosts.network.heal()
  await agree(hosts, 'b')
  t.strictSame(setAside(hosts), ['a: a'])
})

t.test('the voter waits at its start, and its own takeover overrules one that it has missed', async (t) => {
  const hosts = await pairOf(t)
  await hosts.stop('a')
  await takeOver(hosts, 'b', 'b')
  await hosts.stop('b')
  await hosts.start('a')
  await t.rejects(hosts.host('a').client.propose(set('k', 'early'), { timeoutMs: 1000 }), {
    code: 'CST_NO_LEADER',
  })
  t.equal(standing(hosts, 'a'), 'waiting')
  hosts.host('a').pair.stopWaiting()
  await hosts.leader()
  t.equal(standing(hosts, 'a'), 'unconfirmed')
  await takeOver(hosts, 'a', 'a')
  await hosts.start('b')
  await agree(hosts, 'a')
})

t.test('the wait runs out, and the word of the other node confirms the state later', async (t) => {
  const hosts = await pairOf(t)
  await hosts.stop('a', 'b')
  hosts.waitMs = 200
  await hosts.start('a')
  await hosts.client('a').propose(set('k', 'alone'))
  t.equal(standing(hosts, 'a'), 'unconfirmed')
  await hosts.start('b')
  await agree(hosts, 'alone')
  t.strictSame(setAside(hosts), [])
})

t.test('a takeover is refused while the other node answers or asks, and with a third node', async (t) => {
  const hosts = await pairOf(t)
  const attempt = () => hosts.host('b').pair.takeOver(false)
  await t.rejects(attempt(), { code: 'CST_REFUSED', message: /a answers/ })
  hosts.network.drops = (passing) => passing.from === 'b' && operationOf(passing) === 'position'
  await hosts.stop('a')
  const refusal = t.rejects(attempt(), { message: /a answers/ })
  await hosts.start('a')
  await refusal
  await add(hosts, 'c')
  await until(() => hosts.client('b').status().peers.length === 3)
  await hosts.stop('a', 'c')
  await t.rejects(attempt(), { message: /exactly two/ })
})

t.test('a failed write leaves the old log, and a node that could not give way does not lead', async (t) => {
  const hosts = await pairOf(t)
  const failing = (id: string) =>
    t.capture(hosts.store(id), 'initialise', () => Promise.reject(new Error('no space')))
  hosts.network.partition(['a'], ['b'])
  const ofB = failing('b')
  await t.rejects(hosts.host('b').pair.takeOver(false), { message: 'no space' })
  t.equal(await get(hosts.client('b'), 'k', 'stale'), 'shared')
  ofB.restore()
  await takeOver(hosts, 'b', 'b')
  const ofA = failing('a')
  hosts.network.heal()
  await until(() => ofA.calls.length > 0)
  await t.rejects(hosts.host('a').client.propose(set('k', 'a'), { timeoutMs: 1000 }), {
    code: 'CST_NO_LEADER',
  })
  ofA.restore()
  await agree(hosts, 'b')
})

t.test(
  'a node that has given way keeps its state until the new one arrives, also over a restart',
  async (t) => {
    const hosts = await pairOf(t)
    await hosts.stop('a')
    const index = await takeOver(hosts, 'b', 'b')
    hosts.network.drops = ({ from }) => from === 'b'
    await hosts.start('a')
    await until(() => hosts.host('a').era > 0)
    await hosts.stop('a', 'b')
    await hosts.start('a')
    t.equal(standing(hosts, 'a'), 'returning')
    t.equal(await get(hosts.client('a'), 'k', 'stale'), 'shared')
    t.ok((await takeOver(hosts, 'a', 'a')) > index)
  },
)

t.test('a forgotten node rejoins a cluster that has grown, and never leads beside it', async (t) => {
  const hosts = await pairOf(t)
  await hosts.stop('a')
  await takeOver(hosts, 'b', 'b')
  await forget(hosts, 'b', 'a')
  await add(hosts, 'c')
  hosts.network.partition(['a'], ['b'])
  hosts.waitMs = 0
  await hosts.start('a')
  t.equal(standing(hosts, 'a'), 'waiting')
  hosts.network.heal()
  await agree(hosts, 'b', 'abc')
})

for (const change of ['forgotten it', 'replaced it', 'grown']) {
  t.test(`the takeover of a node does not displace a cluster that has ${change}`, async (t) => {
    const hosts = await pairOf(t)
    const { clusterId } = hosts.client('a').status()
    hosts.network.partition(['b'], ['a', 'c'])
    await takeOver(hosts, 'b', 'b')
    await hosts.stop('b')
    if (change !== 'grown') await forget(hosts, 'a', 'b')
    if (change !== 'forgotten it') await add(hosts, 'c')
    hosts.network.heal()
    await hosts.start('b')
    await until(() => hosts.client('b').status().supersededBy === clusterId)
    t.equal(await get(hosts.client('a'), 'k'), 'shared')
    await hosts.stop(...hosts.running.keys())
    await hosts.start('b')
    t.match(hosts.client('b').status(), { role: 'learner', pair: { standing: 'returning' } })
    t.equal(await get(hosts.client('b'), 'k', 'stale'), 'b')
    await t.rejects(hosts.host('b').pair.takeOver(false), { message: /gone on without/ })
  })
}
