// @long: run by `npm run test:long`

import { copyFileSync, existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pino } from 'pino'
import t from 'tap'
import { formatHostPort } from '../../../../discovery/host-port.ts'
import { readClusterKey } from '../../../../discovery/mesh/handshake/cluster-key.ts'
import { Libp2pMesh } from '../../../../discovery/mesh/libp2p-mesh.ts'
import { until } from '../../../until.ts'
import { type LocalNode, localCluster } from '../../local-cluster.ts'

/** Connects to a node with the identity in `dataDir`. Answers `in`, or the code of the refusal. */
async function knock({ config }: LocalNode, dataDir: string, keyFile: string): Promise<string> {
  const keys = [await readClusterKey(keyFile)]
  const listen = { host: '127.0.0.1', port: 0 }
  const options = { dataDir, clusterName: config.cluster.name, keys, listen, advertise: null }
  const mesh = await Libp2pMesh.create(options, { log: pino({ enabled: false }) })
  await mesh.start()
  return mesh
    .dial(formatHostPort(config.mesh.listen))
    .then(
      () => 'in',
      ({ code }) => code,
    )
    .finally(() => mesh.stop())
}

const out = async (node: LocalNode, line: string): Promise<string> => (await node.run(...line.split(' '))).out
const findings = async (node: LocalNode): Promise<string> =>
  (await fetch(`http://${node.address}/api/v1/findings`)).text()

t.setTimeout(120_000)

void t.test('a living leader is revoked', { timeout: 110_000 }, async (t) => {
  const { n1, n2, n3, folder } = await localCluster(t, ['n1', 'n2', 'n3'], {
    tls: { auto: true, listen: '127.0.0.1:0' },
  })
  const [oldKey, newKey] = [join(folder, 'cluster.key'), join(folder, 'new.key')]
  const revoke = (name: string, file = newKey) => n1.run('revoke', name, '--new-key', file)
  t.match(await n1.run('revoke', 'n3'), { code: 64, err: /--new-key/ })
  t.match(await revoke('n3', oldKey), { code: 64, err: /does not exist yet/ })
  t.match(await revoke('n9'), { code: 1, err: /no node has the name/ })
  t.match(await revoke('n1'), { code: 1, err: /cannot revoke itself/ })
  t.equal(await out(n1, 'revoke --list'), 'no host is revoked\n')
  const root = await until(() => out(n1, 'tls ca'))
  await n3.put('/v1/agent/service/register', { Name: 'lost' })
  await until(async () => (await out(n2, 'services')).includes('lost'))
  await n1.run('snapshot', 'save', join(folder, 'before'))
  await until(async () => {
    await n1.run('raft', 'transfer', 'n3')
    return /^leader: +n3/m.test(await out(n1, 'raft status'))
  })

  const done = await revoke('n3')
  t.match(done, { code: 0, out: /^revoked: n3 .*\nthe only cluster key is now \w+, on n1, n2\n/ }, done.err)
  t.equal(statSync(newKey).mode & 0o777, 0o600)
  t.notOk(existsSync(join(n3.config.dataDir, 'keyring.json')), 'it never saw the new key')
  for (const line of ['members', 'raft status', 'services'])
    await until(async () => !/\b(n3|lost)\b/.test(await out(n2, line)), { why: line })
  t.match(await out(n2, 'revoke --list'), /^n3 +12D3\w+ +\S+ +changed$/m)
  // The removal has left only the leader with a vote.
  for (const name of ['n1', 'n2']) await until(async () => (await n1.run('raft', 'add', name)).code === 0)
  await until(async () => JSON.parse(await out(n1, 'raft status --json')).peers.every(({ voter }) => voter))
  t.match(await revoke('n2', `${newKey}2`), { code: 1, err: /1 of 2 voters can vote, which is no quorum/ })
  t.match(await n1.run('snapshot', 'restore', join(folder, 'before')), { code: 0 })
  t.equal(await knock(n2, join(folder, 'disguise'), oldKey), 'MSH_WRONG_KEY')
  t.equal(await knock(n2, join(folder, 'disguise'), newKey), 'in')

  await Promise.all([n1.stop(), n2.stop()])
  await n2.start()
  t.equal(await knock(n2, n3.config.dataDir, newKey), 'MSH_REVOKED', 'without a quorum, and with the new key')
  const copy = join(n1.config.dataDir, 'revoked.json')
  writeFileSync(copy, '[{')
  await n1.start()
  await until(() => readFileSync(copy, 'utf8').includes('"n3"'), { why: 'a damaged copy is made again' })
  t.equal(await until(() => out(n1, 'tls ca')), root)

  // The change of the key by hand, as docs/security/cluster-key.md gives it.
  await Promise.all([n1.stop(), n2.stop()])
  writeFileSync(oldKey, await out(n1, 'keygen'))
  for (const node of [n1, n2]) {
    rmSync(join(node.config.dataDir, 'keyring.json'))
    await node.start()
  }
  t.equal(await knock(n2, join(folder, 'disguise'), newKey), 'MSH_WRONG_KEY')
  t.not(await until(() => out(n1, 'tls rotate --force')), root)
})

void t.test('a node that is down holds the new key back', { timeout: 110_000 }, async (t) => {
  const { n1, n4, n5, folder } = await localCluster(t, ['n1', 'n2', 'n3', 'n4', 'n5'])
  const [oldKey, newKey] = [join(folder, 'cluster.key'), join(folder, 'new.key')]
  await n4.stop()
  await n5.stop()
  await until(() => n1.put('/v1/kv/a').then(() => true))
  t.match(await n1.run('revoke', 'n5', '--new-key', newKey), {
    code: 1,
    err: /not changed yet, because n4 did not/,
  })
  t.notOk(existsSync(newKey))
  t.match(await findings(n1), /n5 is revoked, but holds the cluster key/)
  t.equal(await knock(n1, n5.config.dataDir, oldKey), 'MSH_REVOKED')

  const forced = await n1.run('revoke', 'n5', '--new-key', newKey, '--force', '--json')
  t.equal(forced.err, '')
  t.has(JSON.parse(forced.out), { name: 'n5', nodes: ['n1', 'n2', 'n3'], leftOut: ['n4'] })
  t.notMatch(await findings(n1), /is revoked/)
  copyFileSync(newKey, oldKey)
  await n4.start()
  await until(async () => (await out(n4, 'revoke --list')).includes('n5'))
  t.equal(await knock(n4, n5.config.dataDir, newKey), 'MSH_REVOKED')

  rmSync(n5.config.dataDir, { recursive: true })
  await n5.start()
  await until(async () => (await out(n5, 'kv get a')).includes('{}'), {
    why: 'the host is back as a new node',
  })
})
