import { join } from 'node:path'
import t, { type Test } from 'tap'
import { PeerNames } from '../../../../agent/cluster/peer-names/peer-names.ts'
import { unconfirmedMembers } from '../../../../agent/security/access/unconfirmed.ts'
import type { Member } from '../../../../discovery/membership/types.ts'
import { memoryLog } from '../../../discovery/health/fixtures.ts'
import { FakeConsensus } from '../../http/fake-consensus.ts'
import { ThreeMembers } from '../../http/fake-discovery.ts'
import { harness } from '../../http/harness.ts'

/** A peer of FakeConsensus that ThreeMembers does not list. */
const LEFT: Member = {
  id: 'peer-9',
  name: 'n9',
  address: '10.0.0.99:7946',
  status: 'left',
  incarnation: 2,
  meta: {},
}

/** Starts and stops the names. `changed` is what the membership reports in between, and then forgets. */
async function run(dataDir: string, changed?: Member, client = new FakeConsensus()): Promise<PeerNames> {
  let tell = (_member: Member, _previous: undefined): void => {}
  const onChange = (listener: typeof tell) => {
    tell = listener
    return () => {}
  }
  const names = new PeerNames(
    { dataDir },
    { client, membership: { get: () => undefined, onChange }, log: memoryLog().log },
  )
  await names.start()
  if (changed !== undefined) tell(changed, undefined)
  await names.stop()
  return names
}

async function serve(t: Test, membership = new ThreeMembers()) {
  const { app, consensus } = harness({ membership, peerNames: await run(t.testdir(), LEFT) })
  t.teardown(() => app.close())
  const json = async (url: string) => (await app.inject(url)).json()
  return { consensus, json, remove: (url: string) => app.inject({ method: 'DELETE', url }) }
}

t.test('a peer that the membership has forgotten is listed and removed by its name', async (t) => {
  const { consensus, json, remove } = await serve(t)
  const { name, address } = LEFT
  t.has((await json('/api/v1/nodes')).at(-1), { name, address, status: 'left' })
  t.has((await json('/api/v1/raft')).peers.at(-1), { name, address })
  t.has((await json('/v1/operator/raft/configuration?stale')).Servers.at(-1), { Node: name })
  t.equal((await json('/v1/status/peers')).at(-1), address)
  await remove('/api/v1/raft/peers/n9')
  await remove(`/v1/operator/raft/peer?address=${address}`)
  t.same(consensus.removed, ['peer-9', 'peer-9'])
})

t.test('a peer that has missed `access enable` is named also after a restart of this agent', async (t) => {
  const base = t.testdir({ '0': {}, '0!': {}, '12': {} })
  for (const [acl, names] of [
    ['0', ['n9']],
    ['0!', []],
    ['12', []],
  ] as const) {
    const dataDir = join(base, acl)
    await run(dataDir, { ...LEFT, meta: { cluster: 'c', acl } })
    // The peer has started once more, and has died before it had read its rules.
    await run(dataDir, { ...LEFT, meta: { acl: '0' } })
    const membership = { members: () => [], get: () => undefined, local: () => LEFT }
    const found = unconfirmedMembers(
      { membership, peerNames: await run(dataDir) },
      new FakeConsensus().status(),
    )
    t.strictSame(
      found.map(({ name }) => name),
      names,
      acl,
    )
  }
})

t.test('a host that is set up again has the name, but a removal means its old self', async (t) => {
  const membership = new ThreeMembers()
  membership.add('peer-10', 'n9', {})
  const { consensus, json, remove } = await serve(t, membership)
  t.has((await json('/api/v1/nodes')).slice(-2), [{ name: 'n9', id: 'peer-10' }, { name: 'peer-9' }])
  await remove('/api/v1/raft/peers/n9')
  t.same(consensus.removed, ['peer-9'])
})

t.test('a name outlasts restarts, for as long as its node is a peer or cordoned', async (t) => {
  const folder = t.testdir()
  await run(folder, LEFT)
  const client = new FakeConsensus()
  const peers = client.status().peers.slice(0, 2)
  const nameWith = async (extra: FakeConsensus['extra']) => {
    client.extra = extra
    return (await run(folder, undefined, client)).get(LEFT.id)?.name
  }
  t.equal(await nameWith({ peers: [], leader: null }), 'n9', 'the group is not known yet')
  t.equal(await nameWith({}), 'n9')
  t.equal(await nameWith({ peers, cordoned: [LEFT.id] }), 'n9')
  t.equal(await nameWith({ peers }), undefined)
})

t.test('a damaged file is written anew', async (t) => {
  for (const text of ['{"form', 'null', '{"format":1,"peers":[{"id":"peer-9","name":7}]}']) {
    const folder = t.testdir({ 'peer-names.json': text })
    t.equal((await run(folder)).get(LEFT.id), undefined)
    await run(folder, LEFT)
    t.equal((await run(folder)).get(LEFT.id)?.name, 'n9')
  }
})
