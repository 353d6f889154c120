// @long: run by `npm run test:long`

import t, { type Test } from 'tap'
import type { Command, ConsensusClient } from '../../../consensus/client.ts'
import { EtcdServers, etcdUnavailable } from '../../real/etcd-servers.ts'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { get, set } from '../cluster.ts'
import { acquire, Hosts, session } from './hosts.ts'

type Scene = Record<'a' | 'b' | 'c', ConsensusClient> & { readonly hosts: Hosts }

const view = async (client: ConsensusClient) => (await client.read('consistent')).view

/** What `ConsensusClient` promises, whichever engine stands behind it. */
const PROMISES: Record<string, (t: Test, scene: Scene) => Promise<void>> = {
  async 'every node reads a write at once, with the index of its result'(t, { a, b, c }) {
    const heard: number[] = []
    for (const [i, writer] of [a, b, c].entries()) {
      const { index } = await writer.propose(set('k', `${i}`), {
        onApplied: (_, { index }) => heard.push(index),
      })
      for (const reader of [a, b, c]) t.equal((await view(reader)).kvGet('k')?.modifyIndex, index)
      t.equal(heard[i], index)
      t.ok(index > (heard[i - 1] ?? 0))
    }
  },
  async 'of many compare-and-sets one wins, and each has an index of its own'(t, { a, b, c }) {
    const all = [a, b, c].flatMap((client) =>
      Array.from({ length: 100 }, () => client.propose(set('cas', 'x', 0))),
    )
    const results = await Promise.all(all)
    t.equal(results.filter(({ ok }) => ok).length, 1)
    t.equal(new Set(results.map(({ index }) => index)).size, 300)
    t.same(
      results.filter(({ error }) => error !== undefined),
      [],
    )
  },
  async 'a transaction is applied whole or not at all, also with the largest value'(t, { a, b }) {
    const write = {
      verb: 'set',
      key: 't\xff',
      value: new Uint8Array(512 << 10).fill(7),
      flags: 2n ** 64n - 1n,
    } as const
    t.notOk((await a.propose({ type: 'kv.txn', operations: [write, { verb: 'get', key: 'none' }] })).ok)
    t.equal((await view(b)).kvGet(write.key), undefined)
    await a.propose({ type: 'kv.txn', operations: [write] })
    const entry = (await view(b)).kvGet(write.key)
    t.ok(entry?.flags === write.flags && Buffer.from(entry.value).equals(write.value))
  },
  async 'a write that older access rules have allowed waits for its guard'(t, { a, b, c }) {
    const { index } = await a.propose(set('constellation/access/token/x', ''))
    const refusing = { index: index - 1, recheck: () => Promise.reject(new Error('denied')) }
    for (const client of [a, b, c]) {
      // Writes of one turn travel in one request.
      const results = await Promise.allSettled([
        client.propose(set('denied', 'x'), { guard: refusing }),
        client.propose(set('allowed', 'x'), { guard: { index: index - 1, recheck: async () => {} } }),
        client.propose(set('own', 'x')),
      ])
      t.strictSame(
        results.map((each) => (each.status === 'rejected' ? each.reason.message : each.value.ok)),
        ['denied', true, true],
      )
    }
    t.equal(await get(a, 'denied'), undefined)
  },
  async 'a malformed command is refused'(t, { a }) {
    await t.rejects(a.propose({ type: 'kv.set' } as Command), { code: 'CST_PROPOSAL_DROPPED' })
  },
  async 'a watch fires for its keys only, until it is stopped'(t, { a, b }) {
    let calls = 0
    const stop = b.watch({ kind: 'prefix', prefix: 'w/' }, () => calls++)
    for (const key of ['w/1', 'other']) await a.propose(set(key, 'x'))
    await view(b)
    stop()
    await a.propose(set('w/2', 'x'))
    await view(b)
    t.equal(calls, 1)
  },
  async 'a lock has one holder, and the next waits for the lock delay'(t, { a, b, c }) {
    for (const id of ['s1', 's2']) await a.propose(session(id, { lockDelayMs: 400 }))
    t.ok((await a.propose(acquire('lock', 's1'))).ok)
    t.notOk((await b.propose(acquire('lock', 's2'))).ok, safety('a lock has one holder'))
    const from = performance.now()
    await c.propose({ type: 'session.destroy', id: 's1' })
    await until(async () => (await b.propose(acquire('lock', 's2'))).ok)
    t.ok(performance.now() - from >= 399)
    t.equal(await b.renewSession('s1'), null)
  },
  async 'sessions and keys that nobody renews end, also many at once'(t, { a, b }) {
    await Promise.all(
      Array.from({ length: 100 }, (_, i) => a.propose(session(`e${i}`, { expiresAfterMs: 200 }))),
    )
    await a.propose({ ...set('short', 'x'), ttlMs: 200 } as Command)
    await until(async () => (await view(b)).sessions().length === 1 && (await get(b, 'short')) === undefined)
    t.pass()
  },
  async 'a session ends early if its holder gives the rest of a renewal back'(t, { a, b, c }) {
    for (const [i, client] of [a, b, c].entries()) {
      await client.propose(session(`early${i}`, { expiresAfterMs: 3_600_000 }))
      let from = Number.NaN
      const onGranted = (shorten: (leftMs: number) => void): void => {
        from = performance.now()
        shorten(200)
      }
      await client.renewSession(`early${i}`, { onGranted })
      await until(async () => (await view(a)).session(`early${i}`) === undefined)
      t.ok(performance.now() - from >= 200, safety('a session lasts as long as its holder counts on'))
    }
  },
  async 'the lead goes where it is sent, and leaves a cordoned node'(t, { a, hosts }) {
    const heir = (await hosts.leader()) === 'b' ? 'c' : 'b'
    const { term } = a.status()
    t.equal(await until(() => a.transferLeadership(heir)), heir)
    t.ok(a.status().term > term)
    await t.rejects(a.transferLeadership('nobody'), { code: 'CST_REFUSED' })
    await t.rejects(a.removePeer(await hosts.leader()), { code: 'CST_REFUSED' })
    await a.cordon(heir, heir)
    await until(() => ![heir, null].includes(a.status().leader))
    await a.uncordon(heir)
    await until(
      async () => (await a.report()).servers.filter(({ voter, healthy }) => voter && healthy).length === 3,
    )
  },
  async 'a session lasts as long as a leader promised, although that one is cut off'(t, { hosts }) {
    const old = await hosts.leader()
    const others = [...'abc'].filter((id) => id !== old)
    const [holder, witness] = [hosts.client(old), hosts.client(others[0] ?? '')]
    await holder.propose(session('held', { expiresAfterMs: 1500 }))
    let promisedAt = Number.NaN
    const renew = async () => {
      const sentAt = performance.now()
      if (await holder.renewSession('held', { timeoutMs: 200 }).catch(() => null)) promisedAt = sentAt
    }
    await until(() => renew().then(() => promisedAt > 0))
    hosts.network.partition([old], others)
    let endedAt = 0
    await Promise.all([
      until(() => renew().then(() => endedAt > 0)),
      until(async () => (await view(witness)).session('held') === undefined).then(() => {
        endedAt = performance.now()
      }),
    ])
    t.ok(endedAt >= promisedAt + 1500)
    hosts.network.heal()
  },
  async 'a stopped node refuses, and catches up after its start'(t, { a, c, hosts }) {
    await hosts.stop('c')
    await t.rejects(c.propose(set('k', 'x')), { code: 'CST_STOPPED' })
    await t.rejects(c.read('consistent'), { code: 'CST_STOPPED' })
    await a.propose(set('k', 'later'))
    await hosts.start('c')
    t.equal(await get(hosts.client('c'), 'k'), 'later')
  },
}

for (const engine of ['raft', 'etcd'] as const) {
  void t.test(
    `the consensus client on ${engine}`,
    { skip: engine === 'etcd' && etcdUnavailable(), timeout: 100_000 },
    async (t) => {
      const servers = engine === 'etcd' ? await EtcdServers.start() : null
      t.teardown(() => servers?.close())
      const hosts = await new Hosts(t, engine, servers?.endpoints ?? []).found()
      const scene = { hosts, a: hosts.client('a'), b: hosts.client('b'), c: hosts.client('c') }
      t.equal(scene.a.status().etcd !== undefined, engine === 'etcd')
      for (const [sentence, check] of Object.entries(PROMISES)) await t.test(sentence, (t) => check(t, scene))
    },
  )
}
