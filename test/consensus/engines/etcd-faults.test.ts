// @long: run by `npm run test:long`

import { cpSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { eraTransport } from '../../../consensus/engines/era-transport.ts'
import { restoreCrc } from '../../../consensus/state/restore.ts'
import { callRpc } from '../../../consensus/transport/rpc.ts'
import { base64, type EtcdServers } from '../../real/etcd-servers.ts'
import type { Relay } from '../../real/relay.ts'
import { until } from '../../until.ts'
import { get, set } from '../cluster.ts'
import { Hosts, session } from './hosts.ts'
import { server, sideBySide } from './side-by-side.ts'

const test = sideBySide('faults of etcd')
const SOON = { timeoutMs: 300 }

interface Scene {
  readonly hosts: Hosts
  readonly etcd: EtcdServers
  /** The way from b to etcd. */
  readonly relay: Relay
  /** The entries of the log, as a range for the gateway. */
  readonly entries: object
}

/** A test with the nodes a and b on an etcd of their own. a leads. */
function faultTest(sentence: string, body: (t: Test, scene: Scene) => Promise<void>): void {
  test(sentence, async (t) => {
    const etcd = await server(t, { quotaBytes: 12 << 20 })
    const relay = await etcd.relay('b')
    const hosts = await new Hosts(t, 'etcd', etcd.endpoints).found('ab', {
      b: { endpoints: [relay.url] },
    })
    await until(() => hosts.client('b').transferLeadership('a'))
    const { prefix } = hosts.etcd
    await body(t, {
      hosts,
      etcd,
      relay,
      entries: { key: base64(`${prefix}log/`), range_end: base64(`${prefix}log/h`) },
    })
  })
}

faultTest('no session ends because etcd was away', async (t, { hosts, etcd }) => {
  const b = hosts.client('b')
  await b.propose(session('s', { expiresAfterMs: 2500 }))
  await etcd.kill()
  await hosts.complains('a', /ECONNREFUSED/)
  await hosts.complains('b', /./)
  await t.rejects(b.propose(set('k', 'x'), SOON), { code: 'CST_NO_LEADER' })
  t.equal((await b.read('stale')).knownLeader, false)
  await etcd.heal()
  t.ok(await b.renewSession('s'))
})

faultTest('the parts of a restore are not stored again in snapshots', async (t, { hosts }) => {
  const a = hosts.client('a')
  const records = [{ key: 'k', value: new Uint8Array(1), flags: 0n }]
  const { index } = await a.propose({ type: 'restore.beginFull', id: 'r' })
  let crc = 0
  for (let part = 0; part < 300; part++) {
    await a.propose({ type: 'restore.part', id: 'r', part, records })
    crc = restoreCrc(records, crc)
  }
  t.ok(a.status().snapshotIndex < index)
  t.ok((await a.propose({ type: 'restore.commit', id: 'r', parts: 300, crc })).ok)
  await until(() => a.status().snapshotIndex > index)
})

faultTest('a log that went back is not written on', async (t, { hosts, etcd }) => {
  const [data, backup] = [join(etcd.folder, 'e1'), join(etcd.folder, 'backup')]
  await etcd.kill()
  cpSync(data, backup, { recursive: true })
  await etcd.heal()
  await hosts.client('a').propose(set('k', 'lost'))
  await get(hosts.client('b'), 'k')
  await etcd.kill()
  rmSync(data, { recursive: true })
  renameSync(backup, data)
  await etcd.heal()
  await hosts.complains('a', /went back/)
  await t.rejects(hosts.client('a').propose(set('k', 'x'), SOON), { code: 'CST_NO_LEADER' })
  t.equal(await get(hosts.client('a'), 'k', 'stale'), 'lost')
})

faultTest(
  'a leader that has not heard of its successor promises no time and ends no session',
  async (t, { hosts, relay }) => {
    const [a, b] = [hosts.client('a'), hosts.client('b')]
    await a.propose(session('s'))
    await until(() => b.transferLeadership('b'))
    relay.hold('answers')
    // The order to take over is played here, so that b does not learn of it.
    const order = { op: 'succeed', term: b.status().term } as const
    await callRpc(
      eraTransport(hosts.network.transport('operator'), () => 1),
      'a',
      order,
      { timeoutMs: 10_000 },
    )
    await Promise.all([
      t.rejects(b.renewSession('s', SOON), { code: 'CST_NO_LEADER' }),
      t.rejects(b.propose({ type: 'session.destroy', id: 's' }, SOON), { code: 'CST_OUTCOME_UNKNOWN' }),
    ])
    relay.release()
    await b.read('consistent')
    t.ok(await a.renewSession('s'))
  },
)

faultTest('a write whose answer is lost is applied once', async (t, { hosts, relay }) => {
  relay.hold('answers')
  const writing = hosts.client('b').propose(set('k', 'first', 0))
  const entry = await until(async () => (await hosts.client('a').read('consistent')).view.kvGet('k'))
  await hosts.client('a').propose(set('k', 'second'))
  relay.reset()
  t.same(await writing, { ok: true, index: entry.modifyIndex })
  t.equal(await get(hosts.client('b'), 'k'), 'second')
})

faultTest(
  'old commands go, and a node that they and a compaction have overtaken catches up',
  async (t, { hosts, etcd, relay, entries }) => {
    const [a, b] = [hosts.client('a'), hosts.client('b')]
    let wasTold = false
    b.watch({ kind: 'key', key: 'k7' }, () => {
      wasTold = true
    })
    relay.hold('answers')
    for (const key of 'xyz') await a.propose(set(key, key.repeat(400_000)))
    await Promise.all(Array.from({ length: 120 }, (_, i) => a.propose(set(`k${i}`, 'v'))))
    await until(
      async () =>
        Number(
          (await etcd.post<{ count?: string }>('kv/range', { ...entries, count_only: true })).count ?? 0,
        ) < 100,
    )
    const { index } = await a.propose(set('last', 'v'))
    await etcd.compact()
    relay.reset()
    const { view } = await b.read('consistent')
    t.same([view.size.keys, view.kvGet('last')?.modifyIndex, wasTold], [124, index, true])
    t.ok((await get(b, 'y')) === 'y'.repeat(400_000))
  },
)

faultTest(
  'a node applies nothing after entries that somebody has deleted',
  async (t, { hosts, etcd, entries }) => {
    await hosts.stop('b')
    await etcd.post('kv/deleterange', entries)
    await hosts.client('a').propose(set('k', 'x'))
    await hosts.start('b')
    await hosts.complains('b', /entries .* are missing/)
    t.equal(await get(hosts.client('b'), 'k', 'stale'), undefined)
  },
)

faultTest('a full etcd refuses writes, and serves reads and renewals', async (t, { hosts, etcd }) => {
  const b = hosts.client('b')
  await b.propose(session('s', { expiresAfterMs: 60_000 }))
  await t.rejects(b.propose(set('k', 'x'.repeat(1_600_000))), {
    code: 'CST_PROPOSAL_DROPPED',
    message: /larger/,
  })
  await etcd.fill()
  await t.rejects(b.propose(set('k', 'x')), { code: 'CST_DISK_FULL', message: /alarm disarm/ })
  await until(() => b.status().diskFull)
  t.equal(await get(b, 'k'), undefined)
  t.ok(await b.renewSession('s'))
  await etcd.makeRoom()
  t.ok((await b.propose(set('k', 'x'))).ok)
  await until(() => b.status().diskFull === null)
})

faultTest(
  'a node with another prefix founds nothing, and the last node goes on alone',
  async (t, { hosts }) => {
    await hosts.start('c', { prefix: '/elsewhere/' })
    await hosts.complains('c', /compare the etcd settings/)
    await hosts.stop('a', 'c')
    const b = hosts.client('b')
    t.ok((await b.propose(set('k', 'x'))).ok)
    await hosts.leader()
    await until(() => b.removePeer('a').then(() => true))
    t.same(
      b.status().peers.map(({ id }) => id),
      ['b'],
    )
  },
)

faultTest('strangers get a log only when the operator hands it over', async (t, { hosts, etcd }) => {
  const { prefix } = hosts.etcd
  await hosts.client('a').propose(set('k', 'kept'))
  const strangers = new Hosts(t, 'etcd', etcd.endpoints)
  await strangers.start('x', { prefix })
  await strangers.complains('x', /log of another cluster/)
  t.equal(await get(strangers.client('x'), 'k', 'stale'), undefined)
  await hosts.stop('a', 'b')
  await etcd.post('kv/put', { key: base64(`${prefix}founders`), value: base64('anybody') })
  t.equal(await get(strangers.client('x'), 'k'), 'kept')
})
