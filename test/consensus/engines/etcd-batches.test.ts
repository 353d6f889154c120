// @long: run by `npm run test:long`

import { join } from 'node:path'
import type { Test } from 'tap'
import { ACCESS_PREFIX, type ConsensusClient } from '../../../consensus/client.ts'
import type { EngineHost } from '../../../consensus/engines/engine-host.ts'
import type { EtcdServers } from '../../real/etcd-servers.ts'
import { lacksCommit, unpack } from '../../real/upgrade/old-release.ts'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { get, set } from '../cluster.ts'
import { Hosts } from './hosts.ts'
import { server, sideBySide } from './side-by-side.ts'

const test = sideBySide('batches on etcd')
const OLD_COMMIT = 'd44af02d'
const WRITES = 40

const revisionOf = async (etcd: EtcdServers): Promise<number> => Number((await etcd.status()).header.revision)

/** Creates keys at once. Each write succeeds only the first time that it is applied. */
function create(client: ConsensusClient, prefix: string, value = 'v') {
  return Promise.all(
    Array.from({ length: WRITES }, (_, i) => client.propose(set(`${prefix}/${i}`, value, 0))),
  )
}

/** Whether writes that are made at once share transactions. */
async function shares(client: ConsensusClient, etcd: EtcdServers): Promise<boolean> {
  const before = await revisionOf(etcd)
  await create(client, `probe/${before}`)
  return (await revisionOf(etcd)) - before < WRITES / 4
}

async function agree(t: Test, hosts: Hosts): Promise<void> {
  const copies = []
  for (const id of hosts.running.keys()) {
    const { view } = await hosts.client(id).read('consistent')
    copies.push(view.kvList('').map(({ key, modifyIndex }) => `${key} ${modifyIndex}`))
  }
  for (const copy of copies.slice(1))
    t.strictSame(copy, copies[0], safety('all nodes have the same keys and indexes'))
}

test('writes share transactions, and each has an index of its own on every node', async (t) => {
  const etcd = await server(t)
  const hosts = await new Hosts(t, 'etcd', etcd.endpoints).found('ab')
  const [a, b] = [hosts.client('a'), hosts.client('b')]
  await until(() => shares(a, etcd))
  const results = (await Promise.all([create(a, 'a'), create(b, 'b')])).flat()
  t.equal(new Set(results.map(({ index }) => index)).size, 2 * WRITES, safety('no index is given twice'))
  const rivals = await Promise.all(['x', 'y'].map((value) => a.propose(set('one', value, 0))))
  t.match(rivals, [{ ok: true }, { ok: false }], safety('a command sees those before it in its batch'))
  const { view } = await b.read('consistent')
  t.equal(view.kvGet('a/7')?.modifyIndex, results[7]?.index)
  await until(() => a.status().snapshotIndex > 1)
  await create(a, 'later')
  await hosts.start('c')
  await agree(t, hosts)
})

test('a batch whose answer is lost is applied once', async (t) => {
  const etcd = await server(t)
  const relay = await etcd.relay('b')
  const hosts = await new Hosts(t, 'etcd', etcd.endpoints).found('ab', { b: { endpoints: [relay.url] } })
  const [a, b] = [hosts.client('a'), hosts.client('b')]
  await until(() => shares(b, etcd))
  await b.read('consistent')
  relay.hold('answers')
  const writing = create(b, 'k')
  const entries = await until(async () => {
    const found = (await a.read('consistent')).view.kvList('k/')
    return found.length === WRITES && new Map(found.map(({ key, modifyIndex }) => [key, modifyIndex]))
  })
  await a.propose({ type: 'kv.deleteTree', prefix: 'k/' })
  relay.reset()
  const first = Array.from({ length: WRITES }, (_, i) => ({ index: entries.get(`k/${i}`), ok: true }))
  t.strictSame(await writing, first, safety('each write gets the result of its first time'))
  t.strictSame((await b.read('consistent')).view.kvList('k/'), [], safety('none is applied again'))
})

test('a guarded write reads nothing first, and is void if its node has missed a change of the rules', async (t) => {
  const etcd = await server(t)
  const relay = await etcd.relay('b')
  const hosts = await new Hosts(t, 'etcd', etcd.endpoints).found('ab', { b: { endpoints: [relay.url] } })
  const [a, b] = [hosts.client('a'), hosts.client('b')]
  await until(() => shares(b, etcd))
  let rechecks = 0
  const recheck = () => Promise.reject(new Error(`denied ${++rechecks}`))
  const guard = { index: b.status().appliedIndex, recheck }
  t.ok((await b.propose(set('allowed', 'x'), { guard })).ok)
  relay.hold('answers')
  await a.propose(set(`${ACCESS_PREFIX}token/x`, ''))
  const before = await revisionOf(etcd)
  const writing = b.propose(set('denied', 'x'), { guard })
  await until(async () => (await revisionOf(etcd)) > before)
  relay.release()
  await t.rejects(writing, /denied 1|unknown/)
  t.equal(await get(a, 'denied'), undefined, safety('no write commits under replaced rules'))
})

test('an etcd that takes only small requests takes all writes that fit alone', async (t) => {
  const etcd = await server(t, { flags: ['--max-request-bytes=20000'] })
  const a = (await new Hosts(t, 'etcd', etcd.endpoints).found('a')).client('a')
  await until(() => shares(a, etcd))
  const [results] = await Promise.all([
    create(a, 'k', 'x'.repeat(3000)),
    t.rejects(a.propose(set('large', 'x'.repeat(30_000))), {
      code: 'CST_PROPOSAL_DROPPED',
      message: /larger/,
    }),
  ])
  t.ok(results.every(({ ok }) => ok))
})

test(`nodes of ${OLD_COMMIT} are upgraded and downgraded one at a time`, async (t) => {
  const skip = lacksCommit(OLD_COMMIT)
  if (skip) return void t.pass('needs the old release', { skip })
  const folder = t.testdir()
  unpack(OLD_COMMIT, folder, 'ours')
  const old: typeof EngineHost = (await import(join(folder, 'consensus/engines/engine-host.ts'))).EngineHost
  const etcd = await server(t)
  const hosts = new Hosts(t, 'etcd', etcd.endpoints)
  const restart = async (id: string, release: typeof EngineHost | null) => {
    await hosts.host(id).handOver()
    await hosts.stop(id)
    if (release === null) hosts.releases.delete(id)
    else hosts.releases.set(id, release)
    await hosts.start(id)
  }
  hosts.releases.set('a', old).set('b', old)
  await hosts.found('ab')
  await create(hosts.client('a'), 'old')

  await restart('a', null)
  await until(() => hosts.client('a').transferLeadership('a'))
  // The leader looks at its peers before it stores a snapshot.
  const looked = async () => {
    const { appliedIndex } = hosts.client('a').status()
    await until(async () => {
      t.notOk(await shares(hosts.client('a'), etcd), 'no batch is written')
      return hosts.client('a').status().snapshotIndex > appliedIndex + 3 * WRITES
    })
  }
  await looked()
  await agree(t, hosts)
  await hosts.stop('b')
  await looked()

  hosts.releases.delete('b')
  await hosts.start('b')
  await until(() => shares(hosts.client('b'), etcd))
  await agree(t, hosts)

  // The leader does not hear of the downgrade at first.
  await hosts.stop('b')
  await create(hosts.client('a'), 'batch')
  hosts.deaf.add('a')
  hosts.releases.set('b', old)
  await hosts.start('b')
  await hosts.complains('b', /newer release|unknown kind/)
  t.equal(await get(hosts.client('b'), 'batch/0', 'stale'), undefined, safety('an old node applies no batch'))
  await t.rejects(hosts.client('b').read('consistent', { timeoutMs: 300 }), { code: 'CST_NO_LEADER' })
  hosts.deaf.clear()
  await create(hosts.client('b'), 'downgraded')
  await agree(t, hosts)

  // The last node of this release leaves a log that the old one can read.
  await restart('b', null)
  await until(() => shares(hosts.client('b'), etcd))
  await hosts.stop('b')
  await hosts.leader()
  const { index } = await hosts.client('a').propose(set('last', 'v'))
  await restart('a', old)
  t.equal((await hosts.client('a').read('consistent')).view.kvGet('last')?.modifyIndex, index)
})
