import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { parseQuery } from '../../../../agent/features/queries/definition.ts'
import type { PreparedQuery } from '../../../../agent/features/queries/query.ts'
import { QueryTable } from '../../../../agent/features/queries/table.ts'
import { Fields } from '../../../../agent/http/base/fields.ts'
import { ANYBODY } from '../../../../agent/security/access/caller.ts'
import type { Catalog } from '../../../../discovery/catalog/types.ts'
import { sourceAddress } from '../../../../discovery/dns/address.ts'
import { DnsView } from '../../../../discovery/dns/answer.ts'
import { CatalogOfNodes } from '../../../discovery/dns/fixtures.ts'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'
import { FakeConsensus } from '../../http/fake-consensus.ts'
import { PREFIX, queriesOver } from './fixtures.ts'

const ZONE = {
  ...{ domains: ['consul'], datacenter: 'dc1', onlyPassing: false, addressesMax: 0 },
  ttls: { node: 0, service: { web: 30 }, negative: 0 },
}
const CATALOG = new CatalogOfNodes([
  {
    name: 'n1',
    address: '10.0.0.1',
    services: [{ name: 'web' }, { name: 'alias', address: 'q.query.consul' }],
  },
])
const access = { forPurpose: () => ANYBODY, withSecretHash: () => ANYBODY }

function query(Name: string, more: object = {}): PreparedQuery {
  const { definition } = parseQuery(new Fields({ Name, Service: { Service: 'web' }, ...more }, ''))
  return { ...definition, ID: `id-of-${Name}`, CreateIndex: 1, ModifyIndex: 1 }
}

function store(client: FakeConsensus, stored: PreparedQuery): Promise<unknown> {
  const value = Buffer.from(JSON.stringify(stored))
  return client.propose({ type: 'kv.set', key: `${PREFIX}query/${stored.ID}`, value, flags: 0n })
}

/** A node that has not heard from a leader. */
async function node(t: Test, dataDir: string, client = new FakeConsensus(), catalog: Catalog = CATALOG) {
  const readiness = { caughtUpIndex: null, complete: true, whenComplete: async () => true }
  const queries = queriesOver(client, catalog, { dataDir, access, readiness })
  await queries.copy.load()
  await queries.copy.start()
  t.teardown(() => queries.copy.stop())
  const view = new DnsView(catalog, ZONE, Math.random, () => true, undefined, queries)
  const ask = (name: string, type = 'A') => view.answer({ name: `${name}.consul`, type, class: 1 })
  return { ask, client, copy: queries.copy }
}

t.test('the names below query', async (t) => {
  const { ask, copy } = await node(t, t.testdir())
  copy.isKnown = true
  copy.table = new QueryTable([query('q'), query('a.b', { DNS: { TTL: '999999h' } })])
  for (const name of ['q.query', 'Q.query.dc1', '_q._tcp.query', '_q._udp.query.dc1.dc', 'id-of-q.query'])
    t.has(ask(name), { answers: [{ data: '10.0.0.1', ttl: 30 }] }, `${name} has the TTL of the service`)
  t.has(ask('_a.b._tcp.query', 'SRV'), { answers: [{ ttl: 2 ** 31 - 1 }] })
  t.has(ask('alias.service'), { answers: [{ type: 'CNAME' }, { data: '10.0.0.1' }] })
  for (const name of ['query', '_tcp.query', 'b.query'])
    t.has(ask(name), { rcode: 'NOERROR', answers: [] }, `there are names below ${name}`)
  for (const name of ['a.query', '_q.query', 'q.query.dc2']) t.equal(ask(name).rcode, 'NXDOMAIN', name)
})

t.test('a lookup reads one query and one service, however many there are', async (t) => {
  const calls = new Set<string | symbol>()
  const catalog = new Proxy(CATALOG, {
    get(target, name) {
      calls.add(name)
      const value = Reflect.get(target, name)
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
  const { ask, copy } = await node(t, t.testdir(), undefined, catalog)
  const read = new Set<PreparedQuery>()
  const watched = (each: PreparedQuery): PreparedQuery =>
    new Proxy(each, { get: (target, name) => read.add(target) && Reflect.get(target, name) })
  const Template = { Type: 'name_prefix_match', Regexp: '-(.*)' }
  copy.table = new QueryTable(
    Array.from({ length: 1000 }, (_, i) =>
      [query(`q${i}`), query(`t${i}-`, { Template })].map(watched),
    ).flat(),
  )
  for (const name of ['q500', 'id-of-q7', 't999-x']) {
    read.clear()
    t.equal(ask(`${name}.query`).answers.length, 1)
    t.equal(read.size, 1, name)
  }
  t.strictSame([...calls].sort(), ['instances', 'spellings'])
})

t.test('the file counts until the log has got as far', async (t) => {
  const dataDir = t.testdir()
  const first = await node(t, dataDir)
  t.equal(first.ask('a.query').rcode, 'SERVFAIL', 'a node that knows nothing denies nothing')
  await first.copy.stop()
  t.strictSame(readdirSync(dataDir), [], 'and has no file')
  const log = [query('a', { Service: { Service: 'old' } }), query('a'), query('b')]
  const second = await node(t, dataDir)
  for (const each of log) await store(second.client, each)
  await until(() => second.ask('b.query').rcode === 'NOERROR')
  await second.copy.stop()

  const { ask, client, copy } = await node(t, dataDir)
  for (const each of log) {
    copy.take((await client.read('stale')).view, false)
    t.strictSame(
      ['a', 'b', 'c'].map((name) => ask(`${name}.query`).rcode),
      ['NOERROR', 'NOERROR', 'NXDOMAIN'],
    )
    await store(client, each)
  }
  await client.propose({ type: 'kv.delete', key: `${PREFIX}query/id-of-a` })
  await until(() => ask('a.query').rcode === 'NXDOMAIN')
  await copy.stop()

  const behind = await node(t, dataDir)
  behind.copy.take((await behind.client.read('stale')).view, true)
  t.equal(behind.ask('b.query').rcode, 'NXDOMAIN', 'a leader is believed at any index')
  await behind.copy.stop()
})

t.test('a damaged file, or that of another cluster, is not used', async (t) => {
  const dataDir = t.testdir()
  for (const text of ['{', JSON.stringify({ clusterId: 'other', index: 99, queries: [query('q')] })]) {
    writeFileSync(join(dataDir, 'queries.json'), text)
    const { ask, copy } = await node(t, dataDir)
    t.equal(ask('q.query').rcode, 'SERVFAIL')
    await copy.stop()
  }
})

t.test('the source of a question is its client subnet, else its peer', async (t) => {
  const source = (hex: string) => sourceAddress('::ffff:10.0.0.9', Buffer.from(hex, 'hex'))
  t.strictSame(
    ['00011800c00002', '0002200020010db8', '00010000', '00090800ff', '00012800c000020101'].map(source),
    ['192.0.2.0', '2001:db8::', '10.0.0.9', '', ''],
  )
})
