// @long: run by `npm run test:long`

import type { Test } from 'tap'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { get, set } from '../cluster.ts'
import { acquire, Hosts, session } from './hosts.ts'
import { server, sideBySide } from './side-by-side.ts'

const test = sideBySide('moves between the engines')

const SOON = { timeoutMs: 300 }
const NO_LEADER = { code: 'CST_NO_LEADER' }

async function seal(hosts: Hosts, era: number, members = 'abc'): Promise<void> {
  await hosts.host('a').seal(era, [...members])
}

async function reach(hosts: Hosts, era: number, ids = [...hosts.running.keys()]): Promise<void> {
  await until(() => ids.every((id) => hosts.host(id).era === era && !hosts.client(id).status().moving))
  await hosts.leader(ids)
}

async function allRead(t: Test, hosts: Hosts, value: string): Promise<void> {
  for (const id of hosts.running.keys()) t.equal(await get(hosts.client(id), 'k'), value, id)
}

test('locks, indexes, watches and writes under way survive three moves', async (t) => {
  const etcd = await server(t)
  const hosts = await new Hosts(t, 'raft', etcd.endpoints).found('abcd')
  const [b, d] = [hosts.client('b'), hosts.client('d')]
  await b.propose(session('s', { expiresAfterMs: 60_000 }))
  const token = (await b.propose(acquire('lock', 's'))).index
  const written = new Map<string, number>()
  let calls = 0
  let isDone = false
  d.watch({ kind: 'prefix', prefix: 'w' }, () => calls++)
  await d.read('consistent')
  const writing = until(async () => {
    const key = `w${performance.now()}`
    await b.propose(set(key, '', 0)).then(
      ({ index }) => written.set(key, index),
      ({ code }) => t.equal(code, 'CST_OUTCOME_UNKNOWN'),
    )
    if ((await d.read('stale')).view.kvGet('lock') === undefined) t.fail(safety('a stale read lost a key'))
    return isDone
  })
  for (const era of [0, 1, 2]) {
    await seal(hosts, era)
    await reach(hosts, era + 1)
    const before = calls
    await until(() => calls > before + 2)
    t.match((await d.read('consistent')).view.kvGet('lock'), { session: 's', modifyIndex: token })
    t.ok(await d.renewSession('s'))
  }
  isDone = true
  await writing
  const { view } = await d.read('consistent')
  t.same(
    [...written.keys()].map((key) => view.kvGet(key)?.createIndex),
    [...written.values()].sort((x, y) => x - y),
    safety('no acknowledged write is lost'),
  )
})

test('while etcd is away after the seal nothing is decided, and one survivor ends the move', async (t) => {
  const etcd = await server(t)
  const relay = await etcd.relay('all')
  const hosts = await new Hosts(t, 'raft', [relay.url]).found()
  await hosts.client('a').propose(set('k', 'kept'))
  await hosts.client('a').propose(session('s'))
  relay.hold('requests')
  await seal(hosts, 0)
  await hosts.stop(...'abc')
  for (const id of 'abc') await hosts.start(id)
  const b = hosts.client('b')
  await until(() => /waits for etcd/.test(b.status().moving ?? ''))
  for (const call of [
    b.propose(set('k', 'no'), SOON),
    b.read('default', SOON),
    b.renewSession('s', SOON),
  ].map((call) => t.rejects(call, NO_LEADER)))
    await call
  t.equal(await get(b, 'k', 'stale'), 'kept')
  await hosts.stop('a', 'c')
  relay.reset()
  await allRead(t, hosts, 'kept')
  await b.propose(set('k', 'new'))
  await hosts.stop('b')
  for (const id of 'ac') await hosts.start(id)
  await allRead(t, hosts, 'new')
})

test('a node that slept through two moves has no say with its old log; a new node finds the era', async (t) => {
  const etcd = await server(t)
  const hosts = await new Hosts(t, 'raft', etcd.endpoints).found()
  await hosts.stop('c')
  await hosts.leader()
  for (const era of [0, 1]) {
    await seal(hosts, era)
    await reach(hosts, era + 1)
  }
  await hosts.client('a').propose(set('k', 'new'))
  hosts.deaf.add('c')
  await hosts.start('c')
  await t.rejects(hosts.client('c').read('consistent', { timeoutMs: 1000 }), NO_LEADER)
  hosts.deaf.clear()
  await hosts.start('d')
  await allRead(t, hosts, 'new')
  await hosts.stop('d')
  hosts.deaf.add('d')
  await hosts.start('d')
  t.equal(hosts.host('d').era, 2)
})

test('voters that were down at the seal take the state from etcd, not from a node that went ahead', async (t) => {
  const etcd = await server(t)
  const hosts = await new Hosts(t, 'etcd', etcd.endpoints).found()
  await hosts.client('a').propose(set('k', 'kept'))
  await hosts.stop('b', 'c')
  await seal(hosts, 1)
  await until(() => hosts.host('a').era === 2)
  await t.rejects(hosts.client('a').propose(set('k', 'no'), SOON), NO_LEADER)
  await hosts.start('b')
  await hosts.stop('a')
  await hosts.start('c')
  await allRead(t, hosts, 'kept')
})
