// @long: run by `npm run test:long`

import { connect } from 'node:net'
import t from 'tap'
import { Migration } from '../../agent/wiring/migration.ts'
import { EtcdServers, etcdUnavailable } from '../real/etcd-servers.ts'
import { until } from '../until.ts'
import { LocalNode, localCluster } from './local-cluster.ts'
import { loadConfig } from './tables.ts'

async function says(node: LocalNode, line: string): Promise<string> {
  const { out, err } = await node.run(...line.split(' '))
  return `${out}${err}`
}

void t.test('settings that cannot work are refused', async (t) => {
  const load = (settings: Record<string, string>) => () => {
    const env = Object.fromEntries(
      Object.entries(settings).map(([name, value]) => [`CONSTELLATION_${name}`, value]),
    )
    return loadConfig({ file: null, flags: {}, env, hostname: 'n1' })
  }
  t.throws(load({ CLUSTER_ENGINE: 'etcd' }), /needs etcd.endpoints/)
  t.throws(load({ ETCD_ENDPOINTS: 'e1:2379' }), /scheme/)
  t.throws(load({ ETCD_USER: 'agent' }), /needs etcd.password_file/)
  t.throws(load({ ETCD_ENDPOINTS: 'http://e1:2379', ETCD_CA_FILE: '/ca' }), /https/)
  t.equal(load({ ETCD_PREFIX: '/own' })().etcd.prefix, '/own/')
})

void t.test(
  'an operator moves a cluster to etcd and back',
  { skip: etcdUnavailable(), timeout: 100_000 },
  async (t) => {
    const etcd = await EtcdServers.start({ count: 1 })
    t.teardown(() => etcd.close())
    const { n1, n2, n3 } = await localCluster(t, ['n1', 'n2', 'n3'], {
      etcd: { endpoints: etcd.endpoints, allow_old_version: true },
    })
    const fetchText = async ({ address }: LocalNode, path: string) =>
      (await fetch(`http://${address}${path}`)).text()
    await n1.put('/v1/kv/kept')
    const kept = await fetchText(n1, '/v1/kv/kept')
    t.match(await says(n1, 'engine migrate --to raft'), /consensus backend is already raft/)
    t.match(await says(n1, 'engine migrate --to etcd --dry-run'), /can move to etcd/)
    t.match(await says(n1, 'engine status'), /^engine: raft/)

    await n3.stop()
    const astray = new LocalNode({ ...n3.config, etcd: { ...n3.config.etcd, prefix: '/elsewhere/' } })
    t.teardown(() => astray.stop())
    await astray.start()
    await until(async () =>
      /nothing was moved; n3: .*another etcd.prefix/.test(
        await says(n1, 'engine migrate --to etcd --dry-run'),
      ),
    )
    await astray.stop()

    await until(async () => /down/.test(await says(n1, 'engine migrate --to etcd --dry-run')))
    t.match(
      await says(n1, 'engine migrate --to etcd'),
      /moved to etcd; writes paused for [\d.]+ s\ndown and not checked: n3/,
    )
    await n3.start()
    await until(async () => (await fetchText(n3, '/v1/kv/kept')) === kept)
    t.match(await says(n3, 'engine status'), /^engine: etcd\n\nENDPOINT.*\nhttp.* ok/)
    t.match(await says(n2, 'doctor'), /the consensus backend is etcd 3/)
    t.match(await says(n2, 'raft status'), /etcd is the consensus backend/)
    t.match(await fetchText(n2, '/metrics'), /raft_applied_index\S* 1\d{6}\n/)
    t.match(await says(n2, 'raft add n3'), /etcd, whose own members vote/)

    const socket = connect(n1.config.http.listen.port, '127.0.0.1').resume()
    const keys = Array.from({ length: 50 }, (_, i) => `row/${100 + i}`)
    socket.write(
      keys
        .map((key) => `PUT /v1/kv/${key} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nx`)
        .join(''),
    )
    const indexes = await until(async () => {
      const rows: { ModifyIndex: number }[] = JSON.parse(await fetchText(n1, '/v1/kv/row/?recurse'))
      return rows.length === keys.length && rows.map((row) => row.ModifyIndex)
    })
    socket.destroy()
    t.same(
      indexes,
      indexes.toSorted((a, b) => a - b),
      'writes that are sent without waiting keep their order',
    )

    await etcd.kill()
    await until(async () => /etcd cannot be used: .*ECONNREFUSED/.test(await fetchText(n1, '/readyz')))
    t.match(await says(n1, 'status'), /FAIL.*etcd cannot be used/)
    await etcd.heal()

    await until(async () => /moved to raft/.test(await says(n2, 'engine migrate --to raft')))
    await etcd.kill()
    for (const node of [n1, n2, n3]) await until(async () => (await fetchText(node, '/v1/kv/kept')) === kept)
    await t.resolves(n3.put('/v1/kv/later'))
  },
)

void t.test('no log is sealed while a node may be of an older release', async (t) => {
  const member = (id: string, status: string, meta = {}) => ({ id, name: id, status, meta })
  const members = [
    member('new', 'alive', { era: '0' }),
    member('old', 'failed'),
    member('stopped', 'left'),
    member('gone', 'left'),
  ]
  const peers = ['new', 'stopped', 'forgotten'].map((id) => ({ id }))
  const migration = new Migration({
    consensus: { era: 0, client: { status: () => ({ peers }), read() {} }, seal: () => t.fail('sealed') },
    membership: { members: () => members },
    reports: { offer() {} },
  } as never)
  await t.rejects(migration.run('etcd', false), {
    code: 'CST_REFUSED',
    message: /cannot move: old, stopped, forgotten /,
  })
})
